"""Helpers for the tests of the web console: a client that fills the store, and a browser window
that waits for the page."""
import base64
import json
import os
import re
import urllib.error
import urllib.request

import browser
import cluster


def encoded(text):
    return base64.b64encode(text if isinstance(text, bytes) else text.encode()).decode()


def start_nginx(folder, locations):
    """With nginx's defaults: another Host, and buffering. Returns its URL."""
    port = cluster.free_ports(1)[0]
    folders = "".join(f"{name}_temp_path {folder};"
                      for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text(f"""
        daemon off; master_process off; pid {folder}/nginx.pid; events {{}}
        http {{ access_log off; {folders} server {{ listen 127.0.0.1:{port}; {locations} }} }}""")
    cluster.start(["nginx", "-e", folder / "nginx.log", "-c", folder / "nginx.conf"])
    cluster.wait_for((folder / "nginx.pid").exists)
    return f"http://127.0.0.1:{port}"


class Member:
    """The client port of one member."""

    def __init__(self, members, index):
        self.url = f"http://{members.endpoint(index)}"
        self.token = None

    def send(self, path, body=None):
        headers = {"Authorization": self.token} if self.token else {}
        data = None if body is None else json.dumps(body).encode()
        request = urllib.request.Request(self.url + path, data, headers)
        until = cluster.now() + cluster.PATIENCE
        while True:
            try:
                with urllib.request.urlopen(request, timeout=2 * cluster.PATIENCE) as answer:
                    return json.load(answer)
            except urllib.error.HTTPError as error:
                # After "no leader" the request was not executed, so it is safe to retry.
                if b"no leader" not in error.read() or cluster.now() > until:
                    raise

    def call(self, path, **request):
        return self.send(f"/v3/{path}", request)

    def put(self, key, value, lease=0):
        """Returns the revision."""
        return self.call("kv/put", key=encoded(key), value=encoded(value),
                         lease=str(lease))["header"]["revision"]

    def put_all(self, pairs, at_once=128):
        puts = [{"request_put": {"key": encoded(key), "value": encoded(value)}}
                for key, value in pairs]
        for at in range(0, len(puts), at_once):
            self.call("kv/txn", success=puts[at:at + at_once])

    def lock(self, name, label):
        """A second call renews the lock, or takes it again."""
        return self.send("/v1/acquire", {"name": name, "label": label, "ttl_ms": 600000,
                                         "wait_ms": 30000, "request_id": f"{name:.<16}"})

    def leader(self):
        """The name of the store's leader, or None if this member knows none."""
        groups = self.send("/v1/groups?after=65534&limit=1")["groups"]
        return groups[0].get("leader", {}).get("name") if groups else None


class Console(browser.Browser):
    """A window with the page of one member."""

    def open(self, url):
        super().open(url)
        self.value("void (window.reached = location.hash, addEventListener('hashchange', "
                   "() => window.reached = location.hash))")

    def settle(self):
        """Waits until the page shows the view for the current URL."""
        if not cluster.wait_for(lambda: self.value(
                "window.reached === location.hash && $('view').ariaBusy === 'false'")):
            raise RuntimeError(f"the view is not shown: {self.text('body')}")

    def go(self, address):
        self.value(f"location.hash = {json.dumps(address)}")
        self.settle()

    def shows(self, selector, pattern, seconds=cluster.PATIENCE):
        """Waits until the element's text matches the pattern, in which . also matches newlines."""
        find = f"document.querySelector({json.dumps(selector)})?.innerText ?? ''"
        return cluster.wait_for(lambda: re.search(pattern, self.value(find), re.DOTALL), seconds)

    def pictures(self, name, selector="#verdict"):
        """With PICTURES=FOLDER in the environment, saves the part around an element there."""
        for width, scheme in ((360, "dark"), (1280, "light")) if "PICTURES" in os.environ else ():
            self.pretend(width, scheme)
            self.value(f"document.querySelector('{selector}')?.scrollIntoView({{block: 'center'}})")
            self.picture(f"{os.environ['PICTURES']}/{name}-{width}.png")

    def follow(self, text, within="main"):
        """Follows a link by keyboard. Returns False if no link has this text."""
        found = self.shows(within, re.escape(text)) and self.focus_by_tab(f"{within} a", text)
        if found:
            self.press(browser.ENTER)
            self.settle()
        return found

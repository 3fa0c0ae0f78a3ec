"""A headless Chromium, driven through chromedriver by the WebDriver protocol."""
import base64
import json
import os
import shutil
import subprocess
import urllib.request

import cluster
from etcd_servers import ask

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update"]
TAB, ENTER, BACKSPACE = "\ue004", "\ue007", "\ue003"  # the codes of WebDriver
TABS_MAX = 200


def find():
    """The program of the browser. None: it is missing, or its driver is."""
    found = filter(None, map(shutil.which, ("chromium", "chromium-browser", "google-chrome")))
    return next(found, None) if shutil.which("chromedriver") else None


class Browser:
    """One window. cluster.stop_all() ends the driver, after close()."""

    def __init__(self, program, folder):
        port, = cluster.free_ports(1)
        self.url = f"http://127.0.0.1:{port}"
        cluster.start(["chromedriver", f"--port={port}"], stdout=subprocess.DEVNULL,
                      stderr=subprocess.DEVNULL)
        cluster.wait_for(lambda: ask(f"{self.url}/status")[0] == 200)
        flags = [*FLAGS, f"--user-data-dir={folder}"]
        if os.geteuid() == 0:
            flags.append("--no-sandbox")  # without it, Chromium does not start as root
        session = self.call("/session", {"capabilities": {"alwaysMatch": {
            "goog:chromeOptions": {"binary": program, "args": flags},
            "goog:loggingPrefs": {"browser": "SEVERE"}}}})
        self.url += f"/session/{session['sessionId']}"

    def call(self, path, body, method="POST"):
        request = urllib.request.Request(self.url + path, json.dumps(body).encode(), method=method)
        with urllib.request.urlopen(request, timeout=2 * cluster.PATIENCE) as answer:
            return json.load(answer)["value"]

    def close(self):
        self.call("", {}, "DELETE")

    def open(self, url):
        self.call("/url", {"url": url})

    def value(self, expression):
        """Of JavaScript, in the page."""
        return self.call("/execute/sync", {"script": f"return {expression}", "args": []})

    def text(self, selector):
        return self.value(f"document.querySelector({json.dumps(selector)}).innerText")

    def errors(self):
        """The errors in the console since the last call."""
        return self.call("/se/log", {"type": "browser"})

    def pretend(self, width, scheme, height=800):
        """A screen of so many pixels, whose user prefers light or dark colours."""
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": {
            "width": width, "height": height, "deviceScaleFactor": 1, "mobile": False}})
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setEmulatedMedia", "params": {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]}})

    def click(self, selector):
        """With the mouse. Fails if the element is hidden or covered."""
        found = self.call("/element", {"using": "css selector", "value": selector})
        self.call(f"/element/{next(iter(found.values()))}/click", {})

    def press(self, *keys):
        """Each character of the texts is one key."""
        strokes = [{"type": kind, "value": key}
                   for key in "".join(keys) for kind in ("keyDown", "keyUp")]
        self.call("/actions", {"actions": [{"type": "key", "id": "keys", "actions": strokes}]})

    def focus_by_tab(self, selector, text=""):
        """Presses Tab until such an element with this text has the focus. False: none gets it."""
        for _ in range(TABS_MAX):
            if self.value(f"document.activeElement.matches({json.dumps(selector)}) && "
                          f"document.activeElement.textContent.includes({json.dumps(text)})"):
                return True
            self.press(TAB)
        return False

    def picture(self, path):
        """Saves what the window shows, as PNG."""
        shot = self.call("/goog/cdp/execute", {"cmd": "Page.captureScreenshot", "params": {}})
        with open(path, "wb") as file:
            file.write(base64.b64decode(shot["data"]))

"""A headless Chromium, driven through chromedriver by the WebDriver protocol."""
import json
import os
import shutil
import subprocess
import urllib.request

import cluster
from etcd_servers import ask

FLAGS = ["--headless", "--disable-gpu", "--disable-quic", "--no-first-run", "--disable-sync",
         "--disable-background-networking", "--disable-component-update"]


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

    def pretend(self, width, scheme):
        """A screen of so many pixels, whose user prefers light or dark colours."""
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setDeviceMetricsOverride", "params": {
            "width": width, "height": 800, "deviceScaleFactor": 1, "mobile": False}})
        self.call("/goog/cdp/execute", {"cmd": "Emulation.setEmulatedMedia", "params": {
            "features": [{"name": "prefers-color-scheme", "value": scheme}]}})

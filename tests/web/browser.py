"""Drives a headless Chromium through its DevTools pipe."""

from __future__ import annotations

import base64
import json
import os
import select
import subprocess
from pathlib import Path
from typing import Any

from harness.waiting import Wait

PATIENCE_S = 60
FLAGS = [
    "--headless",
    "--remote-debugging-pipe",
    "--no-sandbox",  # root has none
    "--no-first-run",
    "--disable-gpu",
    "--disable-background-networking",
    "--disable-component-update",
    "--disable-dev-shm-usage",
    "--no-proxy-server",
    "--hide-scrollbars",
    "--disable-smooth-scrolling",
    # Chromium's own first tab and address bar are web pages too.
    "--no-startup-window",
    "--disable-features=WebUIOmniboxPopup,WebUIOmniboxAimPopup,InitialWebUI,WebUIReloadButton",
]

# Wraps the page's fetch, so that faults[NAME] disturbs api/NAME. A delay is counted in polls, not
# in seconds, so it outlasts a poll on any machine.
DISTURBER = """
if (!window.faults) {
  window.faults = {};
  const plain = fetch;
  let polls = 0;
  window.fetch = async (address, options) => {
    const name = /^api.(\\w+)/.exec(address)[1], first = polls += name === "status";
    while (!options.signal.aborted && (faults[name] === "hang" || (faults[name] === "delay" && polls < first + 2)))
      await new Promise(done => setTimeout(done, 20));
    if (faults[name] === "lose")
      throw new TypeError("lost by the test");
    if (faults[name] === "fail")
      return Response.json({error: {kind: "failed", text: "failed by the test"}});
    return plain(address, options);
  };
}
"""


class Browser:
    def __init__(self, profile: Path) -> None:
        commands, self.commands = os.pipe()
        self.responses, responses = os.pipe()
        # Chromium reads commands from descriptor 3, and responds on 4. The shell moves the pipes
        # there.
        self.process = subprocess.Popen(
            ["sh", "-c", 'exec "$@" 3<&0 4>&1 </dev/null >&2', "sh", "chromium", *FLAGS]
            + [f"--user-data-dir={profile}"],
            stdin=commands,
            stdout=responses,
            stderr=subprocess.DEVNULL,
            env={**os.environ, "HOME": str(profile)},
        )
        os.close(commands)
        os.close(responses)
        self.received, self.count = b"", 0
        self.session: dict[str, str] = {}
        self.errors: list[str] = []  # errors and output of the console, and opened dialogs
        self.requests: list[str] = []  # every URL that the page has requested
        self.load_count = 0
        self.disturbance = ""  # the script of the last call of disturb
        target = self.call("Target.createTarget", url="about:blank")["targetId"]
        self.session = self.call("Target.attachToTarget", targetId=target, flatten=True)
        for domain in ("Runtime", "Log", "Page", "Network"):
            self.call(f"{domain}.enable")
        self.call("Emulation.setFocusEmulationEnabled", enabled=True)
        self.resize(1280, 800)

    def close(self) -> None:
        os.close(self.commands)
        try:
            self.process.wait(10)
        finally:
            self.process.kill()

    def receive(self) -> Any:
        """Returns the next message, which is JSON that ends with a NUL byte."""
        while b"\0" not in self.received:
            assert select.select([self.responses], [], [], PATIENCE_S)[0], "Chromium is silent"
            more = os.read(self.responses, 1 << 20)
            assert more, "Chromium has ended"
            self.received += more
        message, self.received = self.received.split(b"\0", 1)
        return json.loads(message)

    def note(self, event: str, details: Any) -> None:
        if event == "Network.requestWillBeSent":
            self.requests.append(details["request"]["url"])
        elif event == "Page.loadEventFired":
            self.load_count += 1
        elif event == "Log.entryAdded" and details["entry"]["level"] in ("error", "warning"):
            self.errors.append(details["entry"]["text"])
        elif event.endswith(("exceptionThrown", "consoleAPICalled", "javascriptDialogOpening")):
            self.errors.append(json.dumps(details))

    def call(self, method: str, **params: object) -> Any:
        """Sends a command, and returns its result. Events that arrive meanwhile are noted."""
        self.count += 1
        request = {"id": self.count, "method": method, "params": params, **self.session}
        os.write(self.commands, json.dumps(request).encode() + b"\0")
        while (message := self.receive()).get("id") != self.count:
            self.note(message.get("method", ""), message.get("params"))
        assert "error" not in message, message
        return message["result"]

    def evaluate(self, expression: str) -> Any:
        result = self.call(
            "Runtime.evaluate", expression=expression, returnByValue=True, awaitPromise=True
        )
        assert "exceptionDetails" not in result, result
        return result["result"].get("value")

    def texts(self, selector: str) -> list[str]:
        nodes = f"[...document.querySelectorAll({json.dumps(selector)})]"
        return list(self.evaluate(f"{nodes}.map(node => node.textContent)"))

    def wait_for(self, selector: str, *parts: str) -> str:
        """Returns the text of the first element that contains all parts."""
        for _ in Wait(PATIENCE_S, 0.05).tries():
            for text in self.texts(selector):
                if all(part in text for part in parts):
                    return text
        raise AssertionError(f"no {selector} with {parts} in {self.texts('body')}; errors: {self.errors}")

    def visible_text(self, selector: str) -> str:
        """Returns what the style sheet does not hide of the elements."""
        nodes = f"[...document.querySelectorAll({json.dumps(selector)})]"
        return " ".join(self.evaluate(f"{nodes}.filter(node => node.offsetWidth).map(node => node.innerText)"))

    def disturb(self, **faults: str) -> None:
        """Lets the named requests "hang", "delay", "lose" their connection or "fail", and no others."""
        self.disturbance = f"{DISTURBER}; faults = {json.dumps(faults)}"
        self.evaluate(self.disturbance)

    def reload(self) -> None:
        """Loads the page anew. Its requests stay disturbed, from the first one on."""
        script = self.call("Page.addScriptToEvaluateOnNewDocument", source=self.disturbance)
        count = self.load_count
        self.call("Page.reload")
        while self.load_count == count:
            message = self.receive()
            self.note(message.get("method", ""), message.get("params"))
        self.call("Page.removeScriptToEvaluateOnNewDocument", **script)

    def activate(self, selector: str, text: str) -> None:
        """Focuses the element, and presses Enter."""
        self.wait_for(selector, text)
        self.evaluate(
            f"[...document.querySelectorAll({json.dumps(selector)})]"
            f".find(node => node.textContent.includes({json.dumps(text)})).focus()"
        )
        self.press_enter()

    def press_enter(self) -> None:
        for kind in ("keyDown", "keyUp"):
            self.call(
                "Input.dispatchKeyEvent", type=kind, key="Enter", text="\r", windowsVirtualKeyCode=13
            )
        self.settle()

    def settle(self) -> None:
        """Lets the page handle a new address."""
        self.evaluate("new Promise(done => setTimeout(done, 30))")

    def type(self, name: str, text: str) -> None:
        self.evaluate(f"document.querySelector('input[name={name}]').select()")
        self.evaluate(f"document.querySelector('input[name={name}]').focus()")
        self.call("Input.insertText", text=text)

    def open(self, address: str) -> None:
        self.call("Page.navigate", url=address)
        self.settle()

    def resize(self, width: int, height: int) -> None:
        self.call(
            "Emulation.setDeviceMetricsOverride",
            width=width,
            height=height,
            deviceScaleFactor=1,
            mobile=False,
        )

    def prefer(self, theme: str) -> None:
        feature = {"name": "prefers-color-scheme", "value": theme}
        self.call("Emulation.setEmulatedMedia", features=[feature])

    def photograph(self, path: Path) -> None:
        path.write_bytes(base64.b64decode(self.call("Page.captureScreenshot")["data"]))

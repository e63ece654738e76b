/*
 * browser_driver: operates a page in Chromium with real mouse and key events.
 *
 * usage: node browser_driver.js <SCRIPT
 *
 * SCRIPT is the body of an async function, which can use `page`, `assert` and `env`.  The driver
 * fails if the page throws an exception, violates its content security policy, or sends a request
 * to another origin.  It speaks the DevTools protocol over a pipe, and so needs no packages.
 */
"use strict";
const assert = require("assert"), fs = require("fs"), {spawn} = require("child_process");

const DEADLINE_MS = 120000;
const KEY_CODES = {Tab: 9, Enter: 13, Escape: 27, ArrowDown: 40, "/": 191};
const KEY_TEXTS = {Enter: "\r", "/": "/"};

const log = fs.openSync("chromium.log", "a");
const browser = spawn("chromium", ["--headless", "--no-sandbox", "--disable-gpu", "--hide-scrollbars",
	"--no-first-run", "--disable-background-networking", "--disable-component-update", "--disable-sync",
	"--disable-lcd-text", "--remote-debugging-pipe", "--user-data-dir=" + fs.mkdtempSync("profile"), "about:blank"],
	{stdio: ["ignore", log, log, "pipe", "pipe"], env: {...process.env, HOME: process.cwd()}});
const calls = new Map(), faults = [];
let lastId = 0, sessionId, origin, unread = "", loads = 0;

function send(method, params = {}) {
	browser.stdio[3].write(JSON.stringify({id: ++lastId, method, params, sessionId}) + "\0");
	return new Promise((resolve, reject) => calls.set(lastId, {resolve, reject}));
}

function receive({id, result, error, method, params}) {
	if (id && error) calls.get(id).reject(new Error(error.message));
	else if (id) calls.get(id).resolve(result);
	else if (method === "Page.loadEventFired") loads++;
	else if (method === "Runtime.exceptionThrown") faults.push(JSON.stringify(params.exceptionDetails));
	else if (method === "Log.entryAdded" && params.entry.source === "security") faults.push(params.entry.text);
	else if (method === "Network.requestWillBeSent" && new URL(params.request.url).origin !== origin)
		faults.push("request to " + params.request.url);
}

browser.stdio[4].setEncoding("utf8").on("data", (text) => {
	const messages = (unread + text).split("\0");
	unread = messages.pop();
	for (const message of messages) receive(JSON.parse(message));
});

async function waitFor(what, condition) {
	for (const end = Date.now() + DEADLINE_MS; Date.now() < end;) {
		const value = await condition();
		if (value) return value;
		await new Promise((resolve) => setTimeout(resolve, 20));
	}
	throw new Error("timed out waiting for " + what + "; the page shows:\n" + await page.text());
}

async function loadDocument(method, params) {
	const before = loads;
	await send(method, params);
	await waitFor("the document", () => loads > before);
}

/* Runs in the page.  Returns the middle of an element, unless it is hidden or covered. */
function locate(selector, text) {
	for (const e of document.querySelectorAll(selector)) {
		if (text !== undefined && e.textContent !== text) continue;
		e.scrollIntoView({block: "center"});
		const [box] = e.getClientRects(), point = box && {x: box.x + box.width / 2, y: box.y + box.height / 2};
		if (point && e.contains(document.elementFromPoint(point.x, point.y))) return point;
	}
}

const page = {
	/* Calls a function in the page, and returns its result. */
	async evaluate(fn, ...args) {
		const expression = `(${fn})(${args.map((arg) => String(JSON.stringify(arg)))})`;
		const reply = await send("Runtime.evaluate", {expression, returnByValue: true, awaitPromise: true});
		if (reply.exceptionDetails) throw new Error(reply.result.description);
		return reply.result.value;
	},
	until: (fn, ...args) => waitFor(String(fn), () => page.evaluate(fn, ...args)),
	text: () => page.evaluate(() => document.body.innerText),
	texts: (selector) => page.evaluate((s) => [...document.querySelectorAll(s)].map((e) => e.textContent), selector),
	shows: (text) => waitFor(`"${text}"`, async () => (await page.text()).includes(text)),
	lacks: (text) => waitFor(`the end of "${text}"`, async () => !(await page.text()).includes(text)),
	/* Loads a new document, even if only the fragment of the URL differs. */
	async open(url) {
		if (origin) await loadDocument("Page.navigate", {url: "about:blank"});
		origin = new URL(url).origin;
		await loadDocument("Page.navigate", {url});
	},
	/* Accepts the certificate of a server that the test has set up. */
	acceptAnyCertificate: () => send("Security.setIgnoreCertificateErrors", {ignore: true}),
	async clipboard() {
		await send("Browser.grantPermissions", {permissions: ["clipboardReadWrite"]});
		return page.evaluate(() => navigator.clipboard.readText());
	},
	reload: () => loadDocument("Page.reload"),
	back: () => page.evaluate(() => window.history.back()),
	async click(selector, text) {
		const point = await waitFor(selector + " " + text, () => page.evaluate(locate, selector, text));
		for (const type of ["mousePressed", "mouseReleased"])
			await send("Input.dispatchMouseEvent", {type, ...point, button: "left", clickCount: 1});
	},
	/* Clicks an element that loads another document. */
	async follow(selector, text) {
		const before = loads;
		await page.click(selector, text);
		await waitFor("the document", () => loads > before);
	},
	async press(key) {
		const event = {key, windowsVirtualKeyCode: KEY_CODES[key]};
		await send("Input.dispatchKeyEvent", {type: "keyDown", text: KEY_TEXTS[key], ...event});
		await send("Input.dispatchKeyEvent", {type: "keyUp", ...event});
	},
	type: (text) => send("Input.insertText", {text}),
	/* `scheme` is "light" or "dark". */
	async emulate(scheme, width, height) {
		await send("Emulation.setEmulatedMedia", {features: [{name: "prefers-color-scheme", value: scheme}]});
		await send("Emulation.setDeviceMetricsOverride", {width, height, deviceScaleFactor: 1, mobile: false});
	},
	async screenshot(file) {
		fs.writeFileSync(file, (await send("Page.captureScreenshot")).data, "base64");
	},
};

async function main() {
	const AsyncFunction = main.constructor;
	const script = new AsyncFunction("page", "assert", "env", fs.readFileSync(0, "utf8"));
	const {targetId} = await send("Target.createTarget", {url: "about:blank"});
	({sessionId} = await send("Target.attachToTarget", {targetId, flatten: true}));
	for (const domain of ["Runtime", "Log", "Network", "Page"]) await send(domain + ".enable");
	await send("Emulation.setFocusEmulationEnabled", {enabled: true});
	await page.emulate("light", 1280, 900);
	await script(page, assert, process.env);
	assert.deepEqual(faults, []);
}

/* The status stays 1 if the browser exits while a call waits for its reply. */
process.exitCode = 1;
main().then(() => process.exitCode = 0, (why) => console.error(why, faults)).finally(() => {
	sessionId = undefined;
	send("Browser.close");
});

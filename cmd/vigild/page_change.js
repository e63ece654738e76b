/* The buttons and the dialog that mute problems, mute and remove jobs and hosts, and schedule ping jobs. */

const ALL_HOSTS = {all: "1"};
let change = null; /* The target and the verb of the open dialog. */
let isReadOnly = false; /* The page's token, if it has any, does not allow changes. */

/* For each verb, a function that returns the request for a target. */
const REQUESTS = {
	Mute: (target) => "v1/mute?" + toQuery({...target, for: $("mute-for").value}),
	Unmute: (target) => "v1/mute?" + toQuery({...target, for: "0s"}),
	Remove: (target) => "v1/forget?" + toQuery(target),
	Schedule: ({job}) => "v1/schedule?" + toQuery({job, every: $("every").value.trim(), grace: $("grace").value.trim()}) +
		"&tz=" + encodeURIComponent($("zone").value.trim()),
};

function changeButton(verb, target, text) {
	const button = make("button", text || verb);
	Object.assign(button.dataset, {verb, target: toQuery(target)});
	if (!text) button.setAttribute("aria-label", verb + " " + describeTarget(target));
	return button;
}

const describeTarget = ({host, job, problem, shared}) => problem ? "problem " + problem :
	job ? job + (shared ? " on all its hosts" : host ? " on " + host : "") : host ? "host " + host : "everything";

function makeHeaderButtons(route, {mutes}, job) {
	const [target, isMuted, noun] = job ? [{...jobKey(job), shared: job.hosts && 1}, mutes.job, "job"] :
		route.host ? [{host: route.host}, Object.hasOwn(mutes.hosts, route.host), "host"] :
		[ALL_HOSTS, mutes.all, "everything"];
	const verb = isMuted ? "Unmute" : "Mute";
	return (route.host ? [verb, "Remove"] : [verb]).map((v) => changeButton(v, target, v + " " + noun));
}

function openChangeDialog() {
	const {verb, target} = change;
	put($("mute-title"), verb + " " + describeTarget(target));
	put($("mute-submit"), verb);
	put($("mute-error"), "");
	for (const field of $("mute").querySelectorAll("[data-for]")) field.hidden = field.dataset.for !== verb;
	$("ping-removal").hidden = verb !== "Remove" || target.host !== "ping";
	$("every").value = target.every || "";
	$("grace").value = "";
	$("grace").placeholder = "stays " + formatDuration(target.grace_ms || 0);
	$("zone").value = target.zone || "";
	$("mute-token-field").hidden = true;
	$("mute-token").value = "";
	$("mute-remember").checked = false;
	$("mute").showModal();
	if (isReadOnly) askForWriteToken(false);
}

function askForWriteToken(wasTyped) {
	put($("mute-error"), wasTyped ? "This token does not have the right to write." :
		"This change requires a token with the right to write.");
	$("mute-token-field").hidden = false;
	$("mute-token").value = "";
	$("mute-token").focus();
}

async function submitChange() {
	const typed = $("mute-token").value.trim(), token = typed || readToken();
	const {verb, target} = change;
	/* fetch() would throw an error for characters that a header cannot contain. */
	if (/[^ -~]/.test(typed)) return askForWriteToken(true);
	const reply = await fetch(REQUESTS[verb](target), {method: "POST",
		headers: token ? {Authorization: "Bearer " + token} : {}, signal: AbortSignal.timeout(30000)});
	const text = (await reply.text()).trim();
	if (reply.status === 403 && text.includes("another origin"))
		return put($("mute-error"), "The server does not know this address. Start it with --advertise " + BASE_URL);
	if (reply.status === 401 || reply.status === 403) return askForWriteToken(typed !== "");
	if (!reply.ok) return put($("mute-error"), "The server refused the change: " + text);
	/* Only a token that works is kept, so that a typing error does not replace the token for reading. */
	if (typed) saveToken(typed, $("mute-remember").checked);
	$("mute-token").value = "";
	$("mute").close();
	if (verb === "Remove") location.hash = toQuery({host: target.job && target.host});
	refresh();
}

/* navigator.clipboard is not available to a page at an http:// URL. */
function copyCode(button) {
	getSelection().selectAllChildren(button.closest("li, article").querySelector("code"));
	document.execCommand("copy");
}

function setUpChanges() {
	addEventListener("click", (e) => {
		const button = e.target.closest("button[data-verb]");
		if (e.target.matches(".copy")) copyCode(e.target);
		if (!button) return;
		change = {verb: button.dataset.verb, target: readRoute("#" + button.dataset.target)};
		openChangeDialog();
	});
	$("mute-cancel").addEventListener("click", () => $("mute").close());
	$("mute-form").addEventListener("submit", (e) => {
		e.preventDefault();
		submitChange().catch(() => put($("mute-error"), "The server does not respond. Try again."));
	});
}

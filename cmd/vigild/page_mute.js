/* The buttons and the dialog that mute and unmute a job, a host or everything. */

const ALL_HOSTS = {all: "1"};
let muteRequest = null; /* The target and the verb of the open dialog. */

/* `verb` is "Mute" or "Unmute", and `target` has the parameters of /v1/mute. */
function muteButton(verb, target, text) {
	const button = make("button", text || verb);
	Object.assign(button.dataset, {verb, target: toQuery(target)});
	if (!text) button.setAttribute("aria-label", verb + " " + describeTarget(target));
	return button;
}

const describeTarget = ({host, job}) => job ? job + " on " + host : host ? "host " + host : "everything";

function viewMuteButton(route, mutes) {
	const [target, isMuted, noun] = route.job ? [jobKey(route), mutes.job, "job"] :
		route.host ? [{host: route.host}, Object.hasOwn(mutes.hosts, route.host), "host"] :
		[ALL_HOSTS, mutes.all, "everything"];
	const verb = isMuted ? "Unmute" : "Mute";
	return muteButton(verb, target, verb + " " + noun);
}

function openMuteDialog() {
	const {verb, target} = muteRequest;
	put($("mute-title"), verb + " " + describeTarget(readRoute("#" + target)));
	put($("mute-submit"), verb);
	put($("mute-error"), "");
	$("mute-for-field").hidden = verb !== "Mute";
	$("mute-token-field").hidden = true;
	$("mute-token").value = "";
	$("mute").showModal();
}

function askForWriteToken(wasTyped) {
	put($("mute-error"), wasTyped ? "This token does not have the right to write." :
		"This change requires a token. It is kept only in this tab.");
	$("mute-token-field").hidden = false;
	$("mute-token").value = "";
	$("mute-token").focus();
}

async function submitMute() {
	const typed = $("mute-token").value.trim(), token = typed || sessionStorage.getItem("token");
	const duration = muteRequest.verb === "Mute" ? $("mute-for").value : "0s";
	/* fetch() would throw an error for characters that a header cannot contain. */
	if (/[^ -~]/.test(typed)) return askForWriteToken(true);
	const reply = await fetch("/v1/mute?" + muteRequest.target + "&for=" + duration, {method: "POST",
		headers: token ? {Authorization: "Bearer " + token} : {}, signal: AbortSignal.timeout(30000)});
	if (reply.status === 401 || reply.status === 403) return askForWriteToken(typed !== "");
	if (!reply.ok) return put($("mute-error"), "The server refused the change: " + (await reply.text()).trim());
	/* Only a token that works is kept, so that a typing error does not replace the token for reading. */
	if (typed) sessionStorage.setItem("token", typed);
	$("mute-token").value = "";
	$("mute").close();
	refresh();
}

function setUpMuting() {
	addEventListener("click", (e) => {
		const button = e.target.closest("button[data-verb]");
		if (!button) return;
		muteRequest = {...button.dataset};
		openMuteDialog();
	});
	$("mute-cancel").addEventListener("click", () => $("mute").close());
	$("mute-form").addEventListener("submit", (e) => {
		e.preventDefault();
		submitMute().catch(() => put($("mute-error"), "The server does not respond. Try again."));
	});
}

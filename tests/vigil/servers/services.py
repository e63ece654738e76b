"""Mocks of Slack, Discord, Telegram, ntfy and PagerDuty, and the SMTP server aiosmtpd.

usage: services.py http
       services.py smtp NAME plain|starttls|smtps

The server listens on loopback and writes its port to http.port or NAME.port.  Each accepted message
becomes a line of JSON in SERVICE.log or NAME.log.  The mocks refuse what the services document as
invalid.  They also refuse text that the service would accept but show as a mention or as markup.
The status of each refusal goes to SERVICE.refused.

Each mock names its sources.  Errors that the sources do not spell out have an invented body.

If the file SERVICE.limit holds "COUNT SECONDS", the mock accepts COUNT more requests and then
replies 429 for that many seconds.  Requests that ignore the announced time go to SERVICE.early.
"""
import asyncio
import email
import email.header
import email.policy
import html
import http.server
import json
import os
import re
import ssl
import sys
import time

KEY = "SECRET" + "0" * 26
blocked_until = {}


class Refusal(Exception):
    """The arguments are the status, the body and optional headers of the reply."""


def require(condition, status, body):
    if not condition:
        raise Refusal(status, body)


def append(name, record):
    with open(name, "a") as log:
        log.write(json.dumps(record) + "\n")


def announce(name, port):
    with open(name + ".new", "w") as file:
        file.write(f"{port}\n")
    os.rename(name + ".new", name + ".port")


def utf16_length(text):
    return len(text.encode("utf-16-le")) // 2


def read_json(request, body):
    require(request.headers["Content-Type"] == "application/json", 400, "invalid content type")
    try:
        return json.loads(body.decode())
    except ValueError:
        raise Refusal(400, "invalid_payload")


def require_entities(text):
    require(not re.search("[<>]|&(?!amp;|lt;|gt;)", text), 400, "unescaped control character")


def slack(request, path, body):
    """https://docs.slack.dev/messaging/sending-messages-using-incoming-webhooks
    https://docs.slack.dev/reference/methods/chat.postMessage (mrkdwn, and the length of text)
    https://docs.slack.dev/apis/web-api/rate-limits
    """
    require(path == "/services/T1/B1/SECRETSECRET", 404, "no_service")
    message = read_json(request, body)
    require(message.get("text"), 400, "no_text")
    require(len(message["text"]) <= 4000, 400, "the text is longer than recommended")
    require(message.get("mrkdwn") is False, 400, "the text would be read as markup")
    require_entities(message["text"])
    return 200, "ok", {"text": html.unescape(message["text"])}


def discord(request, path, body):
    """These pages of https://github.com/discord/discord-api-docs: docs/resources/webhook.mdx
    (Execute Webhook), docs/reference.mdx (User Agent) and docs/topics/rate-limits.md.
    """
    require(path == "/api/webhooks/1/SECRETSECRET?wait=true", 404, '{"message":"Unknown Webhook"}')
    require(re.match(r"DiscordBot \(\S+, \S+\)", request.headers["User-Agent"] or ""), 403, "agent")
    message = read_json(request, body)
    content = message.get("content", "")
    require(0 < utf16_length(content) <= 2000, 400, '{"code":50035}')
    require(message.get("flags", 0) & ~4 == 0, 400, "a flag other than SUPPRESS_EMBEDS is set")
    require(message.get("allowed_mentions") == {"parse": []}, 400, "mentions would notify")
    block = re.fullmatch(r"```\n(.*)```(\nhttp\S+|)", content, re.S)
    require(block and "``" not in block[1] + "`", 400, "the text would be read as markup")
    return 200, '{"id":"1"}', {"text": block[1].replace("\u200b", "") + block[2]}


def telegram(request, path, body):
    """https://core.telegram.org/bots/api: sendMessage, HTML style and ResponseParameters."""
    require(path == "/bot12:SECRETSECRET/sendMessage", 401, '{"ok":false,"error_code":401}')
    message = read_json(request, body)
    require(str(message.get("chat_id")) == "-100", 400, '{"ok":false,"error_code":400}')
    block = re.fullmatch(r"<pre>(.+)</pre>(\nhttp\S+|)", message.get("text", ""), re.S)
    require(block and message.get("parse_mode") == "HTML", 400, "mentions would notify")
    require_entities(block[1] + block[2])
    text = html.unescape(block[1] + block[2])
    require(utf16_length(text) <= 4096, 400, '{"ok":false,"description":"message is too long"}')
    return 200, '{"ok":true}', {"text": text}


def ntfy(request, path, body):
    """These files of https://github.com/binwiederhier/ntfy: docs/publish.md, and server/errors.go
    for the codes.  The manual allows 4096 bytes, but the server treats them as an attachment.
    """
    require(re.fullmatch("/[-_A-Za-z0-9]{1,64}", path), 404, '{"code":40401}')
    require(request.headers["Authorization"] == "Bearer tk_SECRETSECRET", 403, '{"code":40301}')
    text = body.decode(errors="replace")
    require(len(body) < 4096 and text.encode() == body, 400, '{"code":40014}')
    priority = request.headers.get("X-Priority", "3")
    require(priority in list("12345"), 400, '{"code":40007}')
    title = str(email.header.make_header(email.header.decode_header(request.headers["X-Title"])))
    return 200, '{"event":"message"}', {"text": text, "title": title, "priority": priority}


def pagerduty(request, path, body):
    """https://github.com/PagerDuty/developer-docs: docs/events-API-v2/02-Trigger-Events.md"""
    require(path == "/v2/enqueue", 404, "not found")
    require(len(body) <= 512 * 1024, 400, "the event is too large")
    event = read_json(request, body)
    require(event.get("routing_key") == KEY, 400, f"Invalid routing key {event.get('routing_key')}")
    require(event.get("event_action") in ("trigger", "acknowledge", "resolve"), 400, "event_action")
    require(0 < len(event.get("dedup_key", "")) <= 255, 400, "dedup_key")
    if event["event_action"] == "trigger":
        payload = event.get("payload", {})
        require(0 < len(payload.get("summary", "")) <= 1024, 400, "summary")
        require(payload.get("source"), 400, "source")
        require(payload.get("severity") in ("critical", "error", "warning", "info"), 400, "severity")
    return 202, '{"status":"success"}', event


def apply_rate_limit(service):
    if os.path.exists(service + ".limit"):
        with open(service + ".limit") as file:
            count, seconds = map(int, file.read().split())
        if count > 0:
            with open(service + ".limit", "w") as file:
                file.write(f"{count - 1} {seconds}")
            return
        os.remove(service + ".limit")
        blocked_until[service] = time.monotonic() + seconds
    elif time.monotonic() < blocked_until.get(service, 0):
        append(service + ".early", {})
        seconds = 1
    else:
        return
    if service == "slack":
        raise Refusal(429, "rate_limited", {"Retry-After": seconds})
    if service == "discord":
        reply = {"message": "rate limited", "retry_after": float(seconds), "global": False}
        raise Refusal(429, json.dumps(reply), {"Retry-After": seconds})
    if service == "telegram":
        reply = {"ok": False, "error_code": 429, "parameters": {"retry_after": seconds}}
        raise Refusal(429, json.dumps(reply))
    # The other two services do not say when to retry.
    raise Refusal(429, '{"code":42901}' if service == "ntfy" else "too many requests")


class Services(http.server.BaseHTTPRequestHandler):
    def do_POST(self):
        body = self.rfile.read(int(self.headers["Content-Length"]))
        _, name, path = self.path.split("/", 2)
        service = {f.__name__: f for f in (slack, discord, telegram, ntfy, pagerduty)}[name]
        try:
            apply_rate_limit(name)
            status, reply, record = service(self, "/" + path, body)
            append(name + ".log", {**record, "received": time.monotonic()})
            self.reply(status, reply)
        except Refusal as refusal:
            append(name + ".refused", refusal.args[0])
            self.reply(*refusal.args)

    def reply(self, status, text, headers=None):
        self.send_response(status)
        for name, value in {"Content-Length": len(text), **(headers or {})}.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(text.encode())


class Mailbox:
    def __init__(self, name):
        self.name = name

    async def handle_MAIL(self, server, session, envelope, address, options):
        if session.host_name == "short":
            return "504 5.5.2 need a full host name"
        envelope.mail_from = address
        return "250 OK"

    async def handle_RCPT(self, server, session, envelope, address, options):
        if address.startswith("nobody@"):
            return "550 5.1.1 no such user"
        if address.startswith("busy@") and not os.path.exists("ready"):
            return "451 4.7.1 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, server, session, envelope):
        mail = email.message_from_bytes(envelope.content, policy=email.policy.default)
        if mail.defects or any(value.defects for value in mail.values()):
            return "554 5.6.0 malformed mail"
        append(self.name + ".log", {
            "to": envelope.rcpt_tos, "headers": mail.keys(), "subject": mail["Subject"],
            "text": mail.get_content().replace("\r\n", "\n"),
            "tls": server.transport.get_extra_info("ssl_object") is not None,
            "login": bool(session.authenticated)})
        return "250 OK"


async def serve_mail(name, mode):
    from aiosmtpd.smtp import SMTP, AuthResult

    def authenticate(server, session, envelope, mechanism, login):
        return AuthResult(success=tuple(login) == (b"vigil", b"open SECRET"), handled=False)

    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain("cert.pem", "key.pem")
    options = {
        "plain": {},
        "starttls": dict(tls_context=context, require_starttls=True, auth_required=True),
        "smtps": dict(auth_require_tls=False, auth_required=True),
    }[mode]
    server = await asyncio.get_running_loop().create_server(
        lambda: SMTP(Mailbox(name), hostname="localhost", authenticator=authenticate, **options),
        "127.0.0.1", 0, ssl=context if mode == "smtps" else None)
    announce(name, server.sockets[0].getsockname()[1])
    await server.serve_forever()


if sys.argv[1] == "smtp":
    asyncio.run(serve_mail(*sys.argv[2:]))
else:
    mocks = http.server.HTTPServer(("127.0.0.1", 0), Services)
    announce("http", mocks.server_port)
    mocks.serve_forever()

# vigil serve below a path of nginx with TLS, configured as vigil-serve(8) shows.
bats_require_minimum_version 1.5.0

load ../lib/server
load ../lib/ping
load ../lib/host
load ../../lib/browser

setup() {
	needs nginx
	needs node
	browser_setup
	server_setup
	proxy_port=$(free_port)
	export url=https://localhost:$proxy_port/vigil/ VIGIL_HOST=db1 SHOAL_CA_FILE=$PWD/cert.pem
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=localhost \
	    -addext subjectAltName=DNS:localhost -keyout key.pem -out cert.pem 2>/dev/null
	make_tokens
}
teardown() {
	host_teardown
	server_teardown
}

# serve_with_nginx [OPTION...]: starts vigil serve, and nginx as a TLS proxy in front of it.
# $edit is a sed script that changes the lines of the manual.
serve_with_nginx() {
	serve "$@"
	cat >nginx.conf <<-END
	daemon off; master_process off; pid nginx.pid; events {}
	http {
	    access_log off;
	    $(printf '%s_temp_path temp; ' client_body proxy fastcgi uwsgi scgi)
	    server {
	        listen 127.0.0.1:$proxy_port ssl;
	        ssl_certificate cert.pem; ssl_certificate_key key.pem;
	        $(sed -n "/^location /,/^}/ { s|http://127.0.0.1:8520|$at|; p }" \
	            "$BATS_TEST_DIRNAME/../../../man/vigil-serve.8" | sed "${edit-}")
	    }
	}
	END
	nginx -p "$PWD" -c nginx.conf -e stderr 2>>log 3>&- &
	servers+=($!)
	wait_for 60 curl -fs --cacert cert.pem "${url}healthz"
}

@test "vigil join and the client commands work through an nginx reverse proxy" {
	serve_with_nginx --token-file tokens --advertise "$url"
	host_setup
	cp cert.pem etc
	as root env SHOAL_CA_FILE=etc/cert.pem vigil join "$url" <<<add
	run -3 as ann vigil run backup 24h -- sh -c 'echo broken; exit 3'
	as root sh -ac "$(sed 's/^\* .*  root  //' etc/cron.d/vigil) --no-host"

	export VIGIL_STORE=${url%/}
	run -77 vigil ls
	(umask 077 && echo write >token)
	export SHOAL_TOKEN_FILE=$PWD/token
	vigil ls | grep 'backup .*FAILED'
	script -qec 'vigil top' /dev/null <<<q | grep 'backup .*FAILED'
	vigil show backup | grep -x broken
	vigil log | grep 'exit 3'
	vigil notify
	run -1 shoal doctor
	[[ $output == *'job backup on db1: FAILED'* ]]
	run shoal status
	[[ $output == *'1 job, 1 with problems'* ]]
	vigil mute backup 1h
	vigil forget backup
	vigil forget --host db1
}

@test "the page sets a period, copies a ping URL, and removes jobs and hosts through the proxy" {
	serve_with_nginx --token-file tokens --advertise "$url"
	curl -fsS --cacert cert.pem "${url}ping/ping/export"
	{ word db1 && ended db1 backup -60 1 1; } >runs
	[ "$(call POST /v1/report --data-binary @runs)" = 200 ]
	drive <<-'JS'
	const enter = async (field, text) => {
		await page.click(field);
		await page.evaluate(() => document.activeElement.select());
		await page.type(text);
		await page.press("Enter");
	};
	const screenshots = async (name) => {
		for (const width of [360, 1280]) {
			await page.emulate("light", width, 800);
			assert(await page.evaluate(() =>
				document.documentElement.scrollWidth <= innerWidth));
			await page.screenshot(`${env.B}/screenshots/vigil-${name}-${width}.png`);
		}
	};
	await page.acceptAnyCertificate();
	await page.open(env.url.slice(0, -1) + "#host=ping&user=ping&job=export");
	await enter("#token", "write");
	await page.click("button", "Copy URL");
	assert.equal(await page.clipboard(), env.url + "ping/KEY/export");
	assert(await page.evaluate((url) =>
		[...document.links].every((a) => a.href.startsWith(url)), env.url));
	await screenshots("ping");
	await page.click("button", "Set period");
	await enter("#every", "often");
	await page.shows("The server refused the change: every:");
	await screenshots("period");
	await enter("#every", "5 4 * * *");
	await page.click("h1 a", "vigil");
	await page.shows("5 4 * * * · next run");
	await screenshots("list");
	await page.click(".jobs a", "backup");
	for (const button of ["Remove job", "Remove host"]) {
		await page.click("button", button);
		await page.click("dialog button", "Remove");
	}
	await page.shows("Monitoring 1 job on 1 host");
	JS
}

@test "the clients of a proxy that runs as the server's user need a token" {
	serve_with_nginx
	run -77 vigil mute -s "$url" --all 1h
	drive <<-'JS'
	await page.acceptAnyCertificate();
	await page.open(env.url);
	await page.shows("A token is needed");
	JS
}

@test "the web page suggests --advertise if a mute through the proxy is refused" {
	edit=/X-Forwarded-For/d serve_with_nginx
	drive <<-'JS'
	await page.acceptAnyCertificate();
	await page.open(env.url);
	await page.shows(`vigil join ${env.url} <token`);
	await page.click("button", "Mute everything");
	await page.click("dialog button", "Mute");
	await page.shows("--advertise " + env.url);
	JS
}

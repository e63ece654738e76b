-- The wrk script of raftd.sh.  Each server gets the same load on 1000 keys in turn: writes of
-- unique 256-byte values, or linearizable reads.
--
--	wrk ... -s raftd.lua http://HOST:PORT -- raftd|etcd put|get RUN [AUTHORIZATION]
--
-- The operation "fill" creates new keys with 64-byte values, 64 per transaction.  RUN must differ
-- between runs on the same cluster.  The last line of output has replies per second, p50 and p99 in
-- milliseconds, and the number of failed requests.  Requests are built from precomputed strings,
-- so that the client uses little CPU compared with the server.

local keys = 1000
local alphabet = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/"

local function base64(text) -- the length must be a multiple of 3
	return (text:gsub("...", function(three)
		local a, b, c = three:byte(1, 3)
		local n = a * 65536 + b * 256 + c
		local out = ""
		for shift = 18, 0, -6 do
			local digit = math.floor(n / 2 ^ shift) % 64 + 1
			out = out .. alphabet:sub(digit, digit)
		end
		return out
	end))
end

local authorization = ""

local function head(method, path, length)
	return method .. " " .. path .. " HTTP/1.1\r\nHost: bench\r\n" .. authorization ..
	    (length and "Content-Length: " .. length .. "\r\n" or "") .. "\r\n"
end

local front, back, prefix, count = {}, "", "", 0

function init(args)
	local side, op, run = args[1], args[2], args[3]
	prefix = string.format("%08d", run)
	if args[4] then
		authorization = "Authorization: " .. args[4] .. "\r\n"
	end
	-- Each value has 20 unique characters, followed by a constant part.
	for i = 0, keys - 1 do
		local key = string.format("bench/%03d", i)
		if side == "raftd" then
			front[i] = op == "put" and head("PUT", "/v1/kv/" .. key, 256) or
			    head("GET", "/v1/kv/" .. key)
		else
			local json = '{"key":"' .. base64(key) .. '"'
			if op == "put" then
				-- 20 + 320 + 4 characters of base64 are 256 bytes.
				json = json .. ',"value":"'
				front[i] = head("POST", "/v3/kv/put", #json + 344 + 2) .. json
			else
				front[i] = head("POST", "/v3/kv/range", #json + 1) .. json .. "}"
			end
		end
	end
	if op == "put" then
		back = side == "raftd" and string.rep("v", 236) or string.rep("djQ0", 80) .. 'dg=="}'
	elseif op == "get" then
		request = function()
			count = count + 1
			return front[count % keys]
		end
	else
		request = fill
	end
end

function fill()
	local ops = {}
	for i = 1, 64 do
		count = count + 1
		ops[i] = string.format('{"KV":{"Verb":"set","Key":"fill/%s/%012d","Value":"%s"}}', prefix,
		    count, string.rep("djQ0", 21) .. "dg==")
	end
	local json = "[" .. table.concat(ops, ",") .. "]"
	return head("PUT", "/v1/txn", #json) .. json
end

function request()
	count = count + 1
	return front[count % keys] .. prefix .. string.format("%012d", count) .. back
end

function done(summary, latency)
	local e = summary.errors
	io.write(string.format("%.0f %.3f %.3f %d\n", summary.requests / summary.duration * 1e6,
	    latency:percentile(50) / 1000, latency:percentile(99) / 1000,
	    e.status + e.connect + e.read + e.write + e.timeout))
end

#include "daemon/peer_auth.h"

#include <stdio.h>

#include "daemon/api.h"
#include "daemon/proof.h"

static_assert(PROOF_DIGITS == HTTP_CALL_PROOF_LEN, "struct http_call_proof holds both");
static_assert(HASH_BLAKE2B_LEN == PEER_SUBJECT_LEN, "the subject of a proof is a hash");

static const char no_proof_text[] =
    "the cluster requires a shared access token: start this node with --token-file, and copy a "
    "'write' line from a member's token file";
static const char wrong_proof_text[] =
    "the --token-file files of the two nodes have no 'write' line in common";

static const char public_file_text[] =
    "every user can read the node's token file, so the tokens prove nothing for a node of another "
    "user: run chmod o-r on that file";

/* Returns true, and updates *logged_ms, if enough time has passed since the last log line. */
static bool is_auth_log_due(uint64_t *logged_ms, uint64_t now_ms)
{
	if (*logged_ms != 0 && now_ms < *logged_ms + PEER_AUTH_LOG_INTERVAL_MS)
		return false;
	*logged_ms = now_ms + 1;
	return true;
}

/* ---- Remembering which nodes have given a proof */

static struct peer_auth_seen *find_seen_peer(struct peer_auth *n, uint64_t id)
{
	for (size_t i = 0; i < PEER_AUTH_SEEN_MAX && id != 0; i++)
		if (n->seen[i].id == id)
			return &n->seen[i];
	return NULL;
}

static void remember_peer(struct peer_auth *n, uint64_t id, bool has_proven)
{
	struct peer_auth_seen *s = find_seen_peer(n, id);

	if (id == 0)
		return;
	if (s == NULL)
		s = &n->seen[n->next++ % PEER_AUTH_SEEN_MAX];
	*s = (struct peer_auth_seen){id, has_proven};
}

/*
 * Returns true if a known node may continue without a proof, which is the case unless it has given
 * a proof before.  Logs a warning the first time.
 */
static bool may_omit_proof(struct peer_auth *n, uint64_t id, const char *address)
{
	const struct peer_auth_seen *s = find_seen_peer(n, id);

	if (s != NULL)
		return !s->has_proven;
	remember_peer(n, id, false);
	log_event(
	    n->log, LOG_WARN,
	    "a node presented no shared access token, but was accepted because it is already known",
	    (const struct log_field[]){{.name = "address", .text = address}}, 1);
	return true;
}

/* ---- Dialing other nodes */

/* Appends a header to a complete HTTP request that has no body. */
static void append_request_header(struct buf *request, const char *name, struct span value)
{
	request->len -= request->failed ? 0 : 2;
	buf_printf(request, "%s: %.*s\r\n\r\n", name, (int)value.len, value.p);
}

static bool hash_outgoing_transcript(const struct buf *request, struct span server_nonce,
                                     struct span caller_nonce, unsigned char ret[HASH_BLAKE2B_LEN])
{
	struct http_in *in = request->failed ? NULL : http_in_new(HTTP_REQUESTS, NULL);
	struct err ignored;
	bool is_whole = in != NULL &&
	                http_in_feed(in, request->data, request->len, &ignored) >= 0 &&
	                http_in_is_complete(in);

	if (is_whole)
		proof_hash_transcript(ret, server_nonce, caller_nonce, in);
	http_in_free(in);
	return is_whole;
}

static void offer_proof(void *ctx, struct buf *request)
{
	const struct peer_auth *n = ctx;

	if (n->tokens != NULL && proof_is_possible(n->tokens))
		append_request_header(request, PEER_PROOF, span_str(PROOF_READY));
}

static bool add_token_proofs(void *ctx, const struct http_in *reply, struct buf *request,
                             unsigned char transcript[PEER_SUBJECT_LEN])
{
	const struct peer_auth *n = ctx;
	struct span server_nonce = http_in_header(reply, PROOF_CHALLENGE);
	char caller_nonce[PROOF_DIGITS + 1];
	struct buf proofs = {0};

	if (n->tokens == NULL || server_nonce.len != PROOF_DIGITS ||
	    !proof_new_nonce(caller_nonce) ||
	    !hash_outgoing_transcript(request, server_nonce, span_str(caller_nonce), transcript))
		return false;
	proof_put(&proofs, n->tokens, transcript);
	append_request_header(request, PROOF_CHALLENGE, span_str(caller_nonce));
	append_request_header(request, PEER_PROOF, buf_span(&proofs));
	buf_done(&proofs);
	return true;
}

static bool verify_dialed_node(void *ctx, const struct peer_config *to, const struct http_in *reply,
                               const unsigned char *transcript, char *why)
{
	struct peer_auth *n = ctx;

	if (n->tokens == NULL)
		return true;
	if (transcript != NULL &&
	    proof_check_reply(n->tokens, http_in_header(reply, PEER_PROOF), transcript)) {
		remember_peer(n, to->id, true);
		return true;
	}
	/*
	 * A node that we dial only by address was named by the administrator, so it needs no proof.
	 */
	if (to->id == 0 || may_omit_proof(n, to->id, to->address))
		return true;
	snprintf(why, PEER_WHY_MAX, "the node no longer presents a shared access token");
	return false;
}

static void log_refusal_by_peer(void *ctx, const struct peer_config *to, const char *why)
{
	struct peer_auth *n = ctx;

	if (!is_auth_log_due(&n->outbound_logged_ms, uv_now(to->loop)))
		return;
	log_event(n->log, LOG_WARN, "another node refused this node",
	          (const struct log_field[]){{.name = "address", .text = to->address},
	                                     {.name = "why", .text = why}},
	          2);
}

/* ---- Requests from other nodes */

static void challenge_node(struct http_call *c, struct http_call_proof *proof)
{
	struct api_head h = {0};

	if (!proof_new_nonce(proof->asked)) {
		api_reply_text(c, 503, "cannot generate random numbers");
		return;
	}
	api_head_add(&h, PROOF_CHALLENGE, proof->asked);
	api_send_text(c, 401, &h,
	              span_str("a node must prove that it shares an access token with this node"));
}

/*
 * Returns true if one of the caller's proofs is valid.  Clears the challenge, because each
 * challenge may be used only once.
 */
static bool verify_caller_proofs(const struct peer_auth *n, const struct http_in *in,
                                 struct http_call_proof *proof, struct span proofs)
{
	unsigned char transcript[HASH_BLAKE2B_LEN];

	proof_hash_transcript(transcript, span_str(proof->asked),
	                      http_in_header(in, PROOF_CHALLENGE), in);
	proof->asked[0] = '\0';
	return proof_check(n->tokens, proofs, transcript, proof->shown);
}

static void refuse_unproven_node(struct peer_auth *n, struct http_call *c,
                                 const struct peer_auth_caller *caller, const char *why)
{
	if (is_auth_log_due(&n->inbound_logged_ms, caller->now_ms))
		log_event(n->log, LOG_WARN,
		          "a node was refused: it presented no shared access token",
		          (const struct log_field[]){{.name = "address", .text = caller->address},
		                                     {.name = "peer", .text = http_call_peer(c)}},
		          2);
	api_reply_text(c, 403, why);
}

bool peer_auth_admit(struct peer_auth *n, struct http_call *c,
                     const struct peer_auth_caller *caller)
{
	const struct http_in *in = http_call_request(c);
	struct span proofs = http_in_header(in, PEER_PROOF);
	struct http_call_proof *proof;

	if (n->tokens == NULL)
		return true;
	proof = http_call_proof(c);
	if (proof == NULL) {
		api_reply_text(c, 503, "out of memory");
		return false;
	}
	proof->shown[0] = '\0';
	if (n->tokens->is_public && !http_call_is_own_user(c)) {
		refuse_unproven_node(n, c, caller, public_file_text);
		return false;
	}
	if (proofs.len > 0 && proof->asked[0] == '\0') {
		challenge_node(c, proof);
		return false;
	}
	if (proofs.len > 0 && verify_caller_proofs(n, in, proof, proofs)) {
		remember_peer(n, caller->id, true);
		return true;
	}
	if (caller->is_known && http_call_is_own_user(c) &&
	    may_omit_proof(n, caller->id, caller->address))
		return true;
	refuse_unproven_node(n, c, caller, proofs.len > 0 ? wrong_proof_text : no_proof_text);
	return false;
}

/* ---- Setup */

void peer_auth_open(struct peer_auth *n, const struct tokens *tokens, const struct log *log)
{
	*n = (struct peer_auth){.tokens = tokens, .log = log};
	n->prover = (struct peer_prover){.offer = offer_proof,
	                                 .prove = add_token_proofs,
	                                 .accepts = verify_dialed_node,
	                                 .refused = log_refusal_by_peer,
	                                 .ctx = n};
}

const struct peer_prover *peer_auth_prover(const struct peer_auth *n)
{
	return &n->prover;
}

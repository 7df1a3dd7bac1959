// SPDX-License-Identifier: Apache-2.0
#include "client/http2/advice.h"

#include "client/calls/wire_cause.h"

namespace firn::client::http2 {

void AddAdvice(Attempt& attempt) {
  const auto has = [&attempt](WireCause cause) { return HasCause(attempt.text, cause); };
  if (attempt.code == rpc::RpcCode::kResourceExhausted && has(WireCause::kMessageTooLarge)) {
    attempt.text = "the request exceeds the node's size limit: " + attempt.text;
  } else if (attempt.code == rpc::RpcCode::kDeadlineExceeded && has(WireCause::kDeadlinePassed)) {
    attempt.text = "timed out waiting for a response";
  } else if (!attempt.was_sent &&
             (has(WireCause::kConnectionClosed) || has(WireCause::kPeerNeedsTls))) {
    attempt.text += "; the node may require TLS or a client certificate";
  } else if (!attempt.was_sent && has(WireCause::kPeerLacksTls)) {
    attempt.text += "; the node does not use TLS";
  } else if (!attempt.was_sent && has(WireCause::kTlsFailed)) {
    attempt.text +=
        "; a certificate may be missing, expired, revoked, for another host or from another "
        "authority";
  }
}

}  // namespace firn::client::http2

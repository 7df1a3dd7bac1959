// SPDX-License-Identifier: Apache-2.0
//
// Each page is one call of the retry loop, whose attempts read from the open stream or open a new
// one. A scan thus shares the deadlines, backoff and node selection of other calls. Only mid-stream
// failures are handled here.
#include "client/scan_stream.h"

#include <chrono>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/calls/retry_policy.h"

namespace firn::client {

namespace {

Attempt Broken(const std::string& why) {
  return {.code = rpc::RpcCode::kAborted,
          .text = "the scan was interrupted: " + why + "; restart the scan"};
}

}  // namespace

Reply<v1::ScanResponse> ScanStream::FetchPage() {
  CallSpec spec{
      .method = {.path = "/firn.v1.KVService/ScanStream",
                 .is_slow = has_begun_ && !options_.may_change_state,
                 .is_long_poll = true},
      .encode = [](const RequestTag&) { return std::string(); },
      .options = {.timeout = options_.timeout, .endpoint = options_.endpoint},
      .send = [this](const OutgoingRequest& outgoing,
                     std::function<void(Attempt)> done) { Read(outgoing, std::move(done)); },
      .uses_current_data = !has_begun_ && !request_.consistency().has_stale()};
  FIRN_TRY_ASSIGN(const RetryLoop::Answer answer, retry_loop_->Await(std::move(spec)));
  v1::ScanResponse page;
  if (!page.ParseFromString(answer.response)) {
    stream_.reset();
    return Failure{FailureKind::kServer, answer.endpoint + ": malformed response"};
  }
  if (page.entries_size() > 0) {
    has_begun_ = true;
    const std::string& last_key = page.entries(page.entries_size() - 1).key();
    if (request_.reverse()) {
      request_.set_end(last_key);
    } else {
      request_.set_start(last_key + '\0');  // The immediate successor.
    }
  }
  return page;
}

void ScanStream::Read(const OutgoingRequest& outgoing, std::function<void(Attempt)> done) {
  if (stream_ == nullptr) {
    if (has_begun_ && !options_.may_change_state) {
      return done(Broken("its snapshot was released"));
    }
    is_reopened_ = has_begun_;
    endpoint_ = outgoing.endpoint;
    OutgoingRequest opening = outgoing;
    opening.request = request_.SerializeAsString();
    stream_ = retry_loop_->transport().Open(std::move(opening));
  }
  stream_->Read(outgoing.timeout, [this, done = std::move(done)](Attempt attempt) {
    if (attempt.code != rpc::RpcCode::kOk) {
      stream_.reset();
      attempt = OnStreamError(std::move(attempt));
    } else {
      state_changes_ += std::exchange(is_reopened_, false) ? 1 : 0;
      is_complete_ = attempt.is_end;
    }
    attempt.endpoint = endpoint_;
    done(std::move(attempt));
  });
}

// Leaves non-retryable errors unchanged. A closing client reports its own error.
Attempt ScanStream::OnStreamError(Attempt attempt) const {
  const bool unchanged = !has_begun_ || options_.may_change_state ||
                         Diagnose(attempt).remedy == Remedy::kGiveUp || retry_loop_->is_closing();
  return unchanged ? std::move(attempt) : Broken(attempt.text);
}

Reply<std::optional<v1::KeyValue>> ScanStream::Next() {
  while (taken_ == page_.entries_size()) {
    if (is_complete_) {
      return std::optional<v1::KeyValue>();
    }
    FIRN_TRY_ASSIGN(page_, FetchPage());
    taken_ = 0;
  }
  return std::optional(std::move(*page_.mutable_entries(taken_++)));
}

}  // namespace firn::client

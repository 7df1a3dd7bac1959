// SPDX-License-Identifier: Apache-2.0
//
// Each scan page or backup chunk is one Caller call, whose attempts read from the open stream or
// open a new one. Streams thus share the deadlines, backoff and node selection of other calls. Only
// mid-stream failures are handled here.
#include "client/streams.h"

#include <chrono>
#include <string>
#include <utility>

#include "base/check.h"
#include "client/failure.h"
#include "firn/v1/storage.pb.h"

namespace firn::client {

// --- Scan stream.

namespace {

Attempt Broken(const std::string& why) {
  return {.code = StatusCode::ABORTED,
          .text = "the stream of the scan broke in the middle: " + why + "; begin the scan anew"};
}

}  // namespace

Reply<v1::ScanResponse> ScanStream::TakePage() {
  CallSetup setup{
      .method = {.path = "/firn.v1.KVService/ScanStream",
                 .is_slow = has_begun_ && !options_.may_change_state},
      .encode = [](const RequestTag&) { return std::string(); },
      .options = {.timeout = options_.timeout, .endpoint = options_.endpoint},
      .send = [this](const Sending& sending,
                     std::function<void(Attempt)> done) { Read(sending, std::move(done)); }};
  FIRN_TRY_ASSIGN(const Caller::Answer answer, caller_->Await(std::move(setup)));
  v1::ScanResponse page;
  if (!page.ParseFromString(answer.response)) {
    stream_.reset();
    return Failure{FailureKind::kServer, answer.endpoint + ": the response makes no sense"};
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

void ScanStream::Read(const Sending& sending, std::function<void(Attempt)> done) {
  if (stream_ == nullptr) {
    if (has_begun_ && !options_.may_change_state) {
      return done(Broken("the state that it was reading is gone"));
    }
    is_other_state_ = has_begun_;
    endpoint_ = sending.endpoint;
    Sending opening = sending;
    opening.request = request_.SerializeAsString();
    stream_ = caller_->transport().Open(std::move(opening));
  }
  stream_->Read(sending.timeout, [this, done = std::move(done)](Attempt attempt) {
    if (attempt.code != StatusCode::OK) {
      stream_.reset();
      attempt = Judged(std::move(attempt));
    } else {
      state_changes_ += std::exchange(is_other_state_, false) ? 1 : 0;
      is_complete_ = attempt.is_end;
    }
    attempt.endpoint = endpoint_;
    done(std::move(attempt));
  });
}

// Leaves non-retryable errors unchanged. A closing client reports its own error.
Attempt ScanStream::Judged(Attempt attempt) const {
  const bool stands = !has_begun_ || options_.may_change_state ||
                      Diagnose(attempt).remedy == Remedy::kGiveUp || caller_->is_closing();
  return stands ? std::move(attempt) : Broken(attempt.text);
}

Reply<std::optional<v1::KeyValue>> ScanStream::Next() {
  while (taken_ == page_.entries_size()) {
    if (is_complete_) {
      return std::optional<v1::KeyValue>();
    }
    FIRN_TRY_ASSIGN(page_, TakePage());
    taken_ = 0;
  }
  return std::optional(std::move(*page_.mutable_entries(taken_++)));
}

// --- Backup stream.

namespace {

// A node may have to flush first, and verifies each table before sending it.
constexpr std::chrono::milliseconds kPartTimeout{120'000};

}  // namespace

Reply<std::optional<std::string>> BackupStream::Next() {
  while (!is_complete_) {
    if (failure_) {
      return *failure_;
    }
    FIRN_TRY_ASSIGN(std::string part, Take());
    if (!part.empty()) {
      return std::optional(std::move(part));
    }
  }
  return std::optional<std::string>();
}

Reply<std::string> BackupStream::Take() {
  CallOptions options = options_;
  if (has_begun_ && options.timeout.count() == 0) {
    options.timeout = kPartTimeout;
  }
  const Reply<Caller::Answer> answer = caller_->Await(
      {.method = {.path = "/firn.v1.StorageService/Backup", .is_slow = has_begun_},
       .encode = [](const RequestTag&) { return v1::BackupRequest().SerializeAsString(); },
       .options = options,
       .send = [this](const Sending& sending,
                      std::function<void(Attempt)> done) { Read(sending, std::move(done)); }});
  if (!answer) {
    return failure_ ? *failure_ : answer.error();
  }
  has_begun_ = true;
  v1::BackupResponse response;
  if (!response.ParseFromString(answer->response)) {
    failure_ = Failure{FailureKind::kServer, endpoint_ + ": the response makes no sense"};
    return *failure_;
  }
  return std::move(*response.mutable_part());
}

void BackupStream::Read(const Sending& sending, std::function<void(Attempt)> done) {
  if (stream_ == nullptr) {
    endpoint_ = sending.endpoint;
    stream_ = caller_->transport().Open(sending);
  }
  stream_->Read(sending.timeout, [this, done = std::move(done)](Attempt attempt) {
    if (attempt.code == StatusCode::UNIMPLEMENTED) {
      attempt.text = "this node runs an older version, which makes no backups: update it";
    }
    if (attempt.code != StatusCode::OK) {
      stream_.reset();
      attempt = has_begun_ ? Judged(std::move(attempt)) : std::move(attempt);
    } else {
      is_complete_ = attempt.is_end;
    }
    attempt.endpoint = endpoint_;
    done(std::move(attempt));
  });
}

// Makes a mid-stream failure final, even if another call would retry it.
Attempt BackupStream::Judged(Attempt attempt) {
  if (!caller_->is_closing()) {
    failure_ =
        Failure{Diagnose(attempt).kind, endpoint_ + ": the backup broke off: " + attempt.text};
    attempt.code = StatusCode::DATA_LOSS;  // Never retried.
    attempt.detail.Clear();
  }
  return attempt;
}

}  // namespace firn::client

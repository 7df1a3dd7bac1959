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

// Used by the reader's thread and the transport's thread, never concurrently.
class ScanStream::Source {
 public:
  Source(std::shared_ptr<Caller> caller, v1::ScanRequest request, StreamOptions options)
      : caller_(std::move(caller)), request_(std::move(request)), options_(std::move(options)) {}

  bool is_complete() const { return is_complete_; }
  std::uint64_t state_changes() const { return state_changes_; }

  // Returns an empty page at the end.
  Reply<v1::ScanResponse> TakePage() {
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
      ContinueAfter(page.entries(page.entries_size() - 1).key());
    }
    return page;
  }

 private:
  void Read(const Sending& sending, std::function<void(Attempt)> done) {
    if (stream_ == nullptr) {
      if (has_begun_ && !options_.may_change_state) {
        return done(Broken("the state that it was reading is gone"));
      }
      Open(sending);
    }
    stream_->Read(sending.timeout, [this, done = std::move(done)](Attempt attempt) {
      if (attempt.code != StatusCode::kOk) {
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

  void Open(const Sending& sending) {
    is_other_state_ = has_begun_;
    endpoint_ = sending.endpoint;
    Sending opening = sending;
    opening.request = request_.SerializeAsString();
    stream_ = caller_->transport().Open(std::move(opening));
  }

  // Leaves non-retryable errors unchanged. A closing client reports its own error.
  Attempt Judged(Attempt attempt) const {
    const bool stands = !has_begun_ || options_.may_change_state ||
                        Diagnose(attempt).remedy == Remedy::kGiveUp || caller_->is_closing();
    return stands ? std::move(attempt) : Broken(attempt.text);
  }

  static Attempt Broken(const std::string& why) {
    return {.code = StatusCode::kAborted,
            .text = "the stream of the scan broke in the middle: " + why + "; begin the scan anew"};
  }

  void ContinueAfter(const std::string& last_key) {
    if (request_.reverse()) {
      request_.set_end(last_key);
    } else {
      request_.set_start(last_key + '\0');  // The immediate successor.
    }
  }

  const std::shared_ptr<Caller> caller_;
  v1::ScanRequest request_;  // Covers the remaining range.
  const StreamOptions options_;
  std::unique_ptr<ResponseStream> stream_;
  std::string endpoint_;  // The node serving stream_.
  bool has_begun_ = false;
  bool is_complete_ = false;
  bool is_other_state_ = false;  // stream_ was reopened and has not responded yet.
  std::uint64_t state_changes_ = 0;
};

ScanStream::ScanStream(std::shared_ptr<Caller> caller, v1::ScanRequest request,
                       const StreamOptions& options)
    : source_(std::make_unique<Source>(std::move(caller), std::move(request), options)) {}
ScanStream::ScanStream(ScanStream&&) noexcept = default;
ScanStream& ScanStream::operator=(ScanStream&&) noexcept = default;
ScanStream::~ScanStream() = default;

Reply<std::optional<v1::KeyValue>> ScanStream::Next() {
  while (taken_ == page_.entries_size()) {
    if (source_->is_complete()) {
      return std::optional<v1::KeyValue>();
    }
    FIRN_TRY_ASSIGN(page_, source_->TakePage());
    taken_ = 0;
  }
  return std::optional(std::move(*page_.mutable_entries(taken_++)));
}

std::uint64_t ScanStream::state_changes() const { return source_->state_changes(); }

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
    if (attempt.code == StatusCode::kUnimplemented) {
      attempt.text = "this node runs an older version, which makes no backups: update it";
    }
    if (attempt.code != StatusCode::kOk) {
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
    attempt.code = StatusCode::kDataLoss;  // Never retried.
    attempt.detail.Clear();
  }
  return attempt;
}

}  // namespace firn::client

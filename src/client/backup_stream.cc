// SPDX-License-Identifier: Apache-2.0
//
// As in a scan_stream.cc, each part is a call of the Caller's.
#include "client/backup_stream.h"

#include <chrono>
#include <utility>

#include "base/check.h"
#include "client/retry_policy.h"
#include "firn/v1/storage.pb.h"

namespace firn::client {
namespace {

// A node may first have to write its memtables, and checks each table before it sends it.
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

// Whatever the remedy would be for another call, this one is over.
Attempt BackupStream::Judged(Attempt attempt) {
  if (!caller_->is_closing()) {
    failure_ =
        Failure{Diagnose(attempt).kind, endpoint_ + ": the backup broke off: " + attempt.text};
    attempt.code = StatusCode::kDataLoss;  // Which no attempt follows.
    attempt.detail.Clear();
  }
  return attempt;
}

}  // namespace firn::client

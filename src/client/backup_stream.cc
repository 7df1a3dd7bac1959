// SPDX-License-Identifier: Apache-2.0
//
// Each chunk is one call of the retry loop, whose attempts read from the open stream or open a new
// one. Only mid-stream failures are handled here.
#include "client/backup_stream.h"

#include <chrono>
#include <string>
#include <utility>

#include "base/archive_key_trailer.h"
#include "base/check.h"
#include "client/calls/retry_policy.h"
#include "firn/v1/storage.pb.h"

namespace firn::client {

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
  const Reply<RetryLoop::Answer> answer = retry_loop_->Await(
      {.method = {.path = "/firn.v1.StorageService/Backup",
                  .is_slow = has_begun_,
                  .is_long_poll = true},
       .encode = [](const RequestTag&) { return v1::BackupRequest().SerializeAsString(); },
       .options = options,
       .send = [this](const OutgoingRequest& outgoing,
                      std::function<void(Attempt)> done) { Read(outgoing, std::move(done)); },
       .uses_current_data = !has_begun_});
  if (!answer) {
    return failure_ ? *failure_ : answer.error();
  }
  has_begun_ = true;
  v1::BackupResponse response;
  if (!response.ParseFromString(answer->response)) {
    failure_ = Failure{FailureKind::kServer, endpoint_ + ": malformed response"};
    return *failure_;
  }
  return std::move(*response.mutable_part());
}

void BackupStream::Read(const OutgoingRequest& outgoing, std::function<void(Attempt)> done) {
  if (stream_ == nullptr) {
    endpoint_ = outgoing.endpoint;
    stream_ = retry_loop_->transport().Open(outgoing);
  }
  stream_->Read(outgoing.timeout, [this, done = std::move(done)](Attempt attempt) {
    if (attempt.code == rpc::RpcCode::kUnimplemented) {
      attempt.text = "this node's version does not support backups; upgrade it";
    }
    if (attempt.code != rpc::RpcCode::kOk) {
      stream_.reset();
      attempt = has_begun_ ? OnStreamError(std::move(attempt)) : std::move(attempt);
    } else {
      is_complete_ = attempt.is_end;
      has_archive_key_ = !TrailerOf(attempt.trailers, kArchiveKeyTrailer).empty();
    }
    attempt.endpoint = endpoint_;
    done(std::move(attempt));
  });
}

// Makes a mid-stream failure final, even if another call would retry it.
Attempt BackupStream::OnStreamError(Attempt attempt) {
  if (!retry_loop_->is_closing()) {
    failure_ = Failure{Diagnose(attempt).kind,
                       endpoint_ + ": the backup was interrupted: " + attempt.text};
    attempt.code = rpc::RpcCode::kDataLoss;  // Never retried.
    attempt.detail = {};
  }
  return attempt;
}

}  // namespace firn::client

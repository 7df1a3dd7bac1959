// SPDX-License-Identifier: Apache-2.0
//
// ScanStream returns entries one by one while the node sends ahead as far as flow control allows,
// which takes far fewer round trips than paging. The first node to respond serves the whole scan
// from one snapshot, at the requested consistency. Until the first page arrives, the client retries
// as for any call; see StreamOptions for later failures.
//
//   ScanStream rows = client->ScanStream(request);
//   for (auto row = rows.Next().value(); row; row = rows.Next().value()) { … row->key() … }
//
// Not thread-safe, except that Client::Close interrupts a blocked Next. May outlive its client. A
// node aborts a stream whose reader stalls for too long (docs/reference/limits.md).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/calls/retry_loop.h"
#include "firn/v1/kv.pb.h"

namespace firn::client {

class ScanStream {
 public:
  ScanStream(std::shared_ptr<RetryLoop> retry_loop, v1::ScanRequest request, StreamOptions options)
      : retry_loop_(std::move(retry_loop)),
        request_(std::move(request)),
        options_(std::move(options)) {}
  ScanStream(ScanStream&&) noexcept = default;
  ScanStream& operator=(ScanStream&&) noexcept = default;
  ~ScanStream() = default;  // Cancels the rest of the scan.

  // Returns the next entry, or nullopt at the end. May block. After kUnavailable it may be called
  // again, and resumes if the options allow it. kScanExpired is permanent.
  Reply<std::optional<v1::KeyValue>> Next();

  // Number of times the scan resumed in a new snapshot.
  std::uint64_t state_changes() const { return state_changes_; }

 private:
  // Returns an empty page at the end.
  Reply<v1::ScanResponse> FetchPage();
  void Read(const OutgoingRequest& outgoing, std::function<void(Attempt)> done);
  Attempt OnStreamError(Attempt attempt) const;

  // The transport's thread uses these only while the reader is blocked in Next.
  std::unique_ptr<ResponseStream> stream_;
  std::shared_ptr<RetryLoop> retry_loop_;
  v1::ScanRequest request_;  // Covers the remaining range.
  StreamOptions options_;
  std::string endpoint_;  // The node serving stream_.
  bool has_begun_ = false;
  bool is_complete_ = false;
  bool is_reopened_ = false;  // stream_ was reopened and has not responded yet.
  std::uint64_t state_changes_ = 0;
  v1::ScanResponse page_;
  int taken_ = 0;  // Entries consumed from page_.
};

}  // namespace firn::client

// SPDX-License-Identifier: Apache-2.0
//
// A scan whose entries are pulled one by one while the node sends ahead as much as the connection
// takes: far fewer round trips than page after page. The node that answers first sends all of it,
// of the state that it has then, fresh as the request asks. Until the first page has come, the
// client looks for a node as for any call; a stream that breaks later is honest about it
// (StreamOptions).
//
//   ScanStream rows = client->ScanStream(request);
//   for (auto row = rows.Next().value(); row; row = rows.Next().value()) { … row->key() … }
//
// Not thread-safe, but for Client::Close, which ends a Next that waits. It may outlive its client.
// A node gives up a stream that nothing is taken from for long (docs/protocol/grpc.md).
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/caller.h"

namespace firn::client {

// --- Scan stream.

class ScanStream {
 public:
  ScanStream(std::shared_ptr<Caller> caller, v1::ScanRequest request, const StreamOptions& options);
  ScanStream(ScanStream&&) noexcept;
  ScanStream& operator=(ScanStream&&) noexcept;
  ~ScanStream();  // Gives up the rest.

  // The next entry; nothing: the scan is complete. May block. After kUnavailable it may be called
  // again, and goes on if that is allowed; kScanExpired is for ever.
  Reply<std::optional<v1::KeyValue>> Next();

  // How often the scan went on in another state of the store.
  std::uint64_t state_changes() const;

 private:
  class Source;

  std::unique_ptr<Source> source_;  // Stays where it is.
  v1::ScanResponse page_;
  int taken_ = 0;  // Of the page.
};

// --- Backup stream.
//
// The bytes of a backup (docs/format/backup.md), part by part, from the node that answers first.
// Until that one is at work the client looks for a node as for any call; another node would have
// another backup, so a stream that breaks later ends.
//
//   BackupStream backup = client->Backup();
//   for (auto part = backup.Next().value(); part; part = backup.Next().value()) { … *part … }
//
// Not thread-safe, but for Client::Close, which ends a Next that waits. It may outlive its client.

class BackupStream {
 public:
  // Once a node is at work, `timeout` is for each part; 0: two minutes.
  BackupStream(std::shared_ptr<Caller> caller, CallOptions options)
      : caller_(std::move(caller)), options_(std::move(options)) {}
  BackupStream(const BackupStream&) = delete;
  BackupStream& operator=(const BackupStream&) = delete;

  // Never empty; nothing: the backup is complete. May block. After a failure there is no more.
  Reply<std::optional<std::string>> Next();

  const std::string& endpoint() const { return endpoint_; }  // Of the node; empty before Next.

 private:
  // The next part, which may be empty.
  Reply<std::string> Take();
  void Read(const Sending& sending, std::function<void(Attempt)> done);
  Attempt Judged(Attempt attempt);

  const std::shared_ptr<Caller> caller_;
  const CallOptions options_;
  // Used by the thread that waits for a part and by the one that it waits for, in turn.
  std::unique_ptr<ResponseStream> stream_;
  std::string endpoint_;
  bool has_begun_ = false;
  bool is_complete_ = false;
  std::optional<Failure> failure_;  // Of a stream that has begun.
};

}  // namespace firn::client

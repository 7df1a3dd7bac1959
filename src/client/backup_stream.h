// SPDX-License-Identifier: Apache-2.0
//
// Streams a backup (docs/internals/format/backup.md) in chunks from the first node to respond.
// Until then the client retries as for any call. A later failure is final, because another node
// would produce a different backup.
//
//   BackupStream backup = client->Backup();
//   for (auto part = backup.Next().value(); part; part = backup.Next().value()) { … *part … }
//
// Not thread-safe, except that Client::Close interrupts a blocked Next. May outlive its client.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "client/calls/retry_loop.h"

namespace firn::client {

class BackupStream {
 public:
  // Once the backup has started, `timeout` applies to each chunk; 0 means two minutes.
  BackupStream(std::shared_ptr<RetryLoop> retry_loop, CallOptions options)
      : retry_loop_(std::move(retry_loop)), options_(std::move(options)) {}
  BackupStream(const BackupStream&) = delete;
  BackupStream& operator=(const BackupStream&) = delete;

  // Returns a non-empty chunk, or nullopt at the end. May block. A broken stream does not resume.
  Reply<std::optional<std::string>> Next();

  const std::string& endpoint() const { return endpoint_; }  // Serving node; empty before Next.
  // Whether the node's data has an archive key. This is known only at the end.
  bool has_archive_key() const { return has_archive_key_; }

 private:
  // Returns the next chunk, which may be empty.
  Reply<std::string> Take();
  void Read(const OutgoingRequest& outgoing, std::function<void(Attempt)> done);
  Attempt OnStreamError(Attempt attempt);

  const std::shared_ptr<RetryLoop> retry_loop_;
  const CallOptions options_;
  // Used by the reader's thread and the transport's thread, never concurrently.
  std::unique_ptr<ResponseStream> stream_;
  std::string endpoint_;
  bool has_begun_ = false;
  bool is_complete_ = false;
  bool has_archive_key_ = false;
  std::optional<Failure> failure_;  // Set if the stream failed after it started.
};

}  // namespace firn::client

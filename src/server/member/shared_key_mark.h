// SPDX-License-Identifier: Apache-2.0
//
// Passes the file ARCHIVE-ENCRYPTED on to members that are older than the key, through a row of the
// store (docs/internals/format/replica-state.md, "Key marks"). Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <functional>
#include <string>

#include "base/rpc_code.h"
#include "cluster/member/blocking_replica.h"
#include "env/owned_lane.h"
#include "firn/result.h"

namespace firn::server {

class SharedKeyMark {
 public:
  // The lane must be drained before this object is destroyed. It runs `on_set` when it has created
  // the file.
  SharedKeyMark(cluster::BlockingReplica blocking, OwnedLane& workers, std::string directory,
                bool has_archive, std::function<void()> on_set);

  // Whether this member's directory has the file.
  bool is_set() const { return is_set_; }
  // Holds kArchiveKeyTrailer if the data has an archive key, and is empty otherwise. May block.
  rpc::MetadataList Trailers() const { return TrailersAfter(/*reads_row=*/true); }
  // Like Trailers, but never waits for a cold table. It may then be a second late.
  rpc::MetadataList StatusTrailers() const { return TrailersAfter(!has_archive_); }
  // Call periodically. Calls must not overlap.
  void MaybeShareInBackground();

 private:
  rpc::MetadataList TrailersAfter(bool reads_row) const;
  Result<void> Share();

  const cluster::BlockingReplica blocking_;
  OwnedLane& workers_;
  const std::string directory_;
  const bool has_archive_;
  const std::function<void()> on_set_;
  std::atomic<bool> is_set_;
  std::atomic<bool> is_busy_ = false;
  std::chrono::nanoseconds due_at_{0};
};

}  // namespace firn::server

// SPDX-License-Identifier: Apache-2.0
//
// A copy of some keys of a cluster in this process, and the rules for reading from it (I-L12 to
// I-L14, decision 52). Thread-safe.
//
// No call waits for the mirror. A read that it cannot answer goes to the cluster, and asks for the
// changes that the copy lacks. The response thus brings the copy up to the revision that the handle
// has just seen, and the next read is local again, however fast others write. The keeper sends such
// reads by itself, and applies what the members push.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "base/clock.h"
#include "base/mutex.h"
#include "base/striped.h"
#include "base/striped_counters.h"
#include "db/remote/mirror_copy.h"
#include "db/remote/mirror_loans.h"
#include "db/remote/mirror_state.h"
#include "db/write/key_set.h"
#include "firn/statistics.h"

namespace firn::remote {

class Mirror {
 public:
  enum class Place : std::uint8_t { kLocal, kRemote, kCount };

  // The clock must outlive it.
  Mirror(MirroredKeys keys, std::chrono::milliseconds lag, const Clock& clock);

  const MirroredKeys& keys() const { return keys_; }
  std::chrono::milliseconds lag() const { return lag_; }
  const Clock& clock() const { return clock_; }

  // Reads. Those without a result must go to the cluster.

  // Returns false unless it has set `values`, which has a place for each key.
  bool GetLatest(const KeyspaceId& keyspace, std::span<const std::string_view> keys, ReadMode mode,
                 std::span<std::optional<std::string>> values);
  // A state that is within the lag, and has all that the handle has read or written.
  SharedMirrorState LatestState();
  // A state for reads that will be validated. It may lack the handle's writes to `unseen`.
  SharedMirrorState TentativeState(KeySet& unseen) const FIRN_EXCLUDES(mutex_);
  // See MirrorCopy::FindState.
  SharedMirrorState StateAt(const ReadPoint& point) const FIRN_EXCLUDES(mutex_);
  // The newest state, if it has reached that point.
  SharedMirrorState StateSince(const ReadPoint& point) const FIRN_EXCLUDES(mutex_);
  // Whether the cluster has confirmed this copy, and so the user's permission, within the lag.
  bool IsConfirmed(std::uint64_t copy);
  void CountRead(Place place) { reads_.Add(place); }
  MirrorLoans& loans() { return loans_; }

  // The handle's calls to the cluster.

  CallStart BeginCall();
  // Whether the copy is beyond its lag, and lacks more changes than a response can bring. To ask
  // for them would then only slow a caller's read down.
  bool IsOutpaced();
  // `has_asked`: the read has asked for the changes after the start's position.
  void NoteRead(const CallStart& start, bool has_asked, const ReadResponse& response)
      FIRN_EXCLUDES(mutex_);
  void NoteCommit(const CallStart& start, const CommitRequest& request,
                  const Result<CommitResponse>& response) FIRN_EXCLUDES(mutex_);
  void NoteChangesRead(const ChangePage& page) FIRN_EXCLUDES(mutex_);
  // The handle may know of a write whose revision it does not know. Reads go to the cluster until a
  // read that begins after this call has confirmed the copy.
  void Doubt() { ++doubts_; }

  // The keeper's side.

  // `store` has the keys as of `point`. Reads use it once it is confirmed.
  void BeginCopy(std::shared_ptr<MirrorStore> store, const ReadPoint& point) FIRN_EXCLUDES(mutex_);
  void Apply(const ChangePage& page) FIRN_EXCLUDES(mutex_);
  // Like NoteRead, for a read whose results no caller sees.
  void NoteAnswer(const CallStart& start, const ReadResponse& response) FIRN_EXCLUDES(mutex_);
  void EndCopy(const Error& cause) FIRN_EXCLUDES(mutex_);
  // Fails with the cause if the last copy has ended.
  Result<void> CheckCopy() const FIRN_EXCLUDES(mutex_);
  // Frees the states that idle threads and the copy still keep.
  void ReleaseOldStates() FIRN_EXCLUDES(mutex_);
  // Without a copy, its state is kStopped. It has no error and no memory.
  MirrorStatus GetStatus();

 private:
  // Each thread keeps the state, so that readers write to no shared memory.
  struct ThreadState {
    Mutex mutex;  // Taken before state_mutex_.
    std::uint64_t version FIRN_GUARDED_BY(mutex) = 0;
    SharedMirrorState state FIRN_GUARDED_BY(mutex);
  };
  struct UnseenWrite {
    std::uint64_t revision;
    ScanBounds keys;
  };

  const SharedMirrorState& Refresh(ThreadState& own) FIRN_REQUIRES(own.mutex)
      FIRN_EXCLUDES(state_mutex_);
  SharedMirrorState NewestState();
  bool IsWithinLag(const MirrorState& state, std::chrono::nanoseconds now) const;
  bool IsReadable(const MirrorState& state, std::chrono::nanoseconds now) const;
  bool IsOfThisCopy(const CallStart& start) const FIRN_REQUIRES(mutex_);
  void TakeAnswer(const CallStart& start, const ReadResponse& response) FIRN_REQUIRES(mutex_);
  void RaiseSeenRevision(std::uint64_t revision) FIRN_REQUIRES(mutex_);
  void NoteUnseenWrites(const CommitRequest& request, std::uint64_t revision) FIRN_REQUIRES(mutex_);
  // Ends the copy if the change has failed.
  void PublishAfter(const Result<void>& change) FIRN_REQUIRES(mutex_);
  void SetState(SharedMirrorState state) FIRN_REQUIRES(mutex_) FIRN_EXCLUDES(state_mutex_);

  const MirroredKeys keys_;
  const std::chrono::milliseconds lag_;
  const Clock& clock_;
  Striped<ThreadState> threads_;
  StripedCounters<Place> reads_;
  std::atomic<std::uint64_t> version_{1};        // Changes under state_mutex_.
  std::atomic<std::uint64_t> seen_revision_{0};  // Changes under mutex_.
  std::atomic<std::uint64_t> doubts_{0};
  std::atomic<std::uint64_t> copies_{0};
  std::atomic<bool> has_backlog_{false};  // By the last answer.
  MirrorLoans loans_;

  Mutex state_mutex_;  // Readers take only this one, so they never wait for a write to the store.
  SharedMirrorState state_ FIRN_GUARDED_BY(state_mutex_);

  mutable Mutex mutex_;
  std::unique_ptr<MirrorCopy> copy_ FIRN_GUARDED_BY(mutex_);
  SharedMirrorState published_ FIRN_GUARDED_BY(mutex_);
  Result<void> copy_status_ FIRN_GUARDED_BY(mutex_);
  std::deque<UnseenWrite> unseen_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::remote

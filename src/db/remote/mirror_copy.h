// SPDX-License-Identifier: Apache-2.0
//
// One copy of the mirrored keys, as it follows one history of the cluster. Pages of changes reach
// it both from the feed and with the responses to reads, so they overlap. Each page starts at or
// before the copy's revision. Not thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <memory>

#include "db/remote/connection.h"
#include "db/remote/mirror_state.h"
#include "db/remote/mirror_store.h"

namespace firn::remote {

// What the mirror knew when a call to the cluster began.
struct CallStart {
  std::uint64_t copy = 0;  // 0 if there was none.
  ChangePosition position{};
  std::uint64_t cluster_time_ms = 0;  // That of the copy.
  std::chrono::nanoseconds time{0};
  std::uint64_t doubts = 0;
};

class MirrorCopy {
 public:
  // `store` has the keys as of `point`.
  MirrorCopy(std::shared_ptr<MirrorStore> store, const ReadPoint& point, std::uint64_t number);

  // After an error of these three, the copy is useless.
  Result<void> Apply(const ChangePage& page);
  // Takes the response to a read that has asked for the changes after `start.position`.
  Result<void> TakeAnswer(const CallStart& start, const ReadResponse& response,
                          std::chrono::nanoseconds now);
  Result<SharedMirrorState> Publish();

  // Returns a published state with the keys of that point, or null if none is kept. It may have an
  // earlier time.
  SharedMirrorState FindState(const ReadPoint& point) const;
  void ForgetOldStates();

  const ReadPoint& point() const { return point_; }
  std::uint64_t number() const { return number_; }
  MirrorStore& store() const { return *store_; }

 private:
  struct Answer {
    ReadPoint point;
    Confirmation confirmation;
  };
  // The state has the keys of the revisions in [first, end).
  struct Published {
    SharedMirrorState state;
    std::uint64_t first = 0;
    std::uint64_t end = UINT64_MAX;
  };

  void AddChange(const ChangeRecord& change);
  void Confirm(const Answer& answer);

  const std::shared_ptr<MirrorStore> store_;
  const std::uint64_t number_;
  ReadPoint point_;           // The store has the whole commits up to here.
  std::uint64_t received_;    // Above the point's revision while the end of a commit is missing.
  std::uint64_t changed_at_;  // The last change of a whole commit.
  Confirmation confirmed_;
  std::deque<Answer> unreached_;  // Their revisions lie ahead.
  std::deque<Published> published_;
};

}  // namespace firn::remote

// SPDX-License-Identifier: Apache-2.0
#include "archive/writer/handover.h"

#include <algorithm>
#include <string_view>
#include <utility>

#include "archive/format/frames.h"
#include "archive/stores/objects.h"
#include "base/check.h"

namespace firn {
namespace {

constexpr std::string_view kHandoverPrefix = "FIRN-HANDOVER-";

// A busy writer lists the requests once for each window, which adds at most 3 % to its requests.
constexpr std::uint64_t kWindowPiecesMin = 32;
constexpr std::chrono::seconds kWindowTimeMin{1};
// A writer that takes longer for each piece loses the race without a pause.
constexpr std::chrono::milliseconds kBusyPiecePeriod{500};
constexpr std::chrono::seconds kHandoverPause{5};

std::string HandoverObject(std::uint64_t piece) {
  return std::string(kHandoverPrefix) + SortableNumber(piece);
}

}  // namespace

Result<void> HandoverRequest::NoteLostRace(std::uint64_t piece) {
  if (++lost_races_ < 2) {
    return {};
  }
  objects_.push_back(HandoverObject(piece));
  return store_.Put(objects_.back(), ContentOf("Another writer asks for this archive.\n"));
}

void HandoverRequest::Withdraw() {
  for (const std::string& object : std::exchange(objects_, {})) {
    static_cast<void>(store_.Delete(object));
  }
}

Result<void> HandoverWatch::Check(ArchiveStore& store, std::uint64_t next_piece, Time now) {
  if (last_request_.empty()) {
    last_request_ = HandoverObject(next_piece - 1);
    window_piece_ = next_piece;
    window_time_ = now;
  }
  const std::uint64_t pieces = next_piece - window_piece_;
  if (const Time elapsed = now - window_time_;
      pieces >= kWindowPiecesMin && elapsed >= kWindowTimeMin) {
    window_piece_ = next_piece;
    window_time_ = now;
    if (elapsed / pieces < kBusyPiecePeriod) {
      // The log does not depend on listings, so their failure must not stop it.
      if (const auto requests = store.List(kHandoverPrefix, last_request_);
          requests && !requests->empty()) {
        last_request_ = requests->back().name;
        window_time_ = paused_until_ = now + kHandoverPause;
      }
    }
  }
  if (now < paused_until_) {
    return Error{ErrorCode::kUnavailable, store.url() +
                                              ": uploads pause for a few seconds, because another "
                                              "writer has asked to take the archive over"};
  }
  return {};
}

}  // namespace firn

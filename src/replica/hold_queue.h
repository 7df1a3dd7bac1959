// SPDX-License-Identifier: Apache-2.0
//
// The leader's holds, and the writes that wait for them (docs/internals/protocol/peer.md, "Holds").
// Only progress depends on them: every commit is validated when it is applied.
//
// A hold or a parked write is a claim on keys, with a ticket. It waits for the overlapping holds
// that are active, and for the overlapping claims that have an earlier ticket. Writes do not wait
// for each other. When its turn comes, a write is passed on and a hold becomes active. An active
// hold is granted once none of the writes that were passed on overlaps it.
//
// A claim that has waited too long is answered kOverloaded and leaves the queue, so a dead client
// blocks no writer. A client that sends it again gets the same ticket, so a live one does not
// starve. A write also leaves before later ones push it out of its session's window of results.
//
// A holder's commit skips the queue. If it writes into another active hold, it waits for that one,
// unless the two would deadlock. Otherwise any hold would entitle a writer to ignore all others.
//
// A list of commits never waits. The leader leaves out each commit that would.
//
// A claim stops waiting once a key that it renews is about to expire (db/read/expiry_margin.h): a
// write is passed on, and a hold is skipped. So is a hold for which there is no room. A skipped
// hold is answered like a granted one, so its transaction goes on without it.
//
// All limits in time are measured by the clock, so they hold at any tick.
//
// Runs on the driver's thread.
#pragma once

#include <algorithm>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "replica/claim_index.h"
#include "replica/types/command.h"
#include "replica/types/replica_status.h"
#include "replica/types/requests.h"

namespace firn {

class HoldQueue {
 public:
  // Clients expect an answer within this time.
  static constexpr std::chrono::milliseconds kWaitMax{1'500};
  // These three stay well below the forwarder's timeout and limits.
  static constexpr std::uint64_t kUnansweredTicksMax = 30;
  static constexpr std::size_t kClaimsMax = 2'000;  // For holds, and again for writes.
  static constexpr std::uint64_t kUnansweredBytesMax = std::uint64_t{2} << 20;
  // For the keys of holds, and again for those of writes. A single claim may exceed it.
  static constexpr std::uint64_t kMemoryBytesMax = std::uint64_t{32} << 20;

  struct Setup {
    const Clock& clock;
    std::function<void(const Command&, CommandWaiter&)> pass_on;
    // Visits the commands that were passed on and have no reply yet.
    std::function<void(const std::function<void(const Command&)>&)> visit_pending;
    // Commands for which this holds enter the log in the order in which they are passed on.
    std::function<bool(const Command&)> keeps_order;
  };
  explicit HoldQueue(Setup setup) : setup_(std::move(setup)) {}

  // Takes, renews or releases a hold. Commands' views must stay valid until the reply.
  void SubmitHold(const Command& command, CommandWaiter& waiter);
  // Takes any other command. While the queue is empty, it would only pass it on.
  void SubmitWrite(const Command& command, CommandWaiter& waiter);
  // Whether this commit of the list would be parked if it came alone. The list may be submitted
  // only without such commits.
  bool WouldPark(const Command& commit, const Command& list);
  bool empty() const { return claims_.empty(); }
  // Ends all holds. Whatever waits gets kNotLeader.
  void AbortPending();

  // Call after applying any entry.
  void NoteApplied() { is_scan_due_ = true; }
  void Tick();
  void Turn();
  // When Turn must be called at the latest.
  std::chrono::nanoseconds deadline() const {
    return empty() ? std::chrono::nanoseconds::max() : std::min(next_sweep_, next_stop_);
  }

  // The ticket also names a claim that is sent again before its keys have been checked.
  struct WaitingKeys {
    std::uint64_t ticket = 0;
    std::shared_ptr<const std::vector<std::string>> keys;  // In stored form.
  };
  // Returns those of all waiting claims once per kExpiryCheckInterval, and otherwise of new ones.
  std::vector<WaitingKeys> TakeKeysToCheck();
  // By ticket, the time on the queue's clock at which the first of those keys expires.
  using Expiries = std::map<std::uint64_t, std::chrono::nanoseconds>;
  void NoteExpiries(const Expiries& expiries);

  HoldStatus status() const;

 private:
  using ClaimId = ClaimIndex::ClaimId;
  using HoldName = std::pair<std::string, std::uint64_t>;  // Its user and id.
  enum class Stage : std::uint8_t { kParkedWrite, kQueuedHold, kActiveHold };
  // It goes on when a command is sent again, so that the margin does not shrink.
  struct Wait {
    std::chrono::nanoseconds began{0};
    std::chrono::nanoseconds stops_at = std::chrono::nanoseconds::max();
  };
  struct Claim {
    bool is_write() const { return stage == Stage::kParkedWrite; }

    ClaimId id = 0;
    Stage stage = Stage::kParkedWrite;
    std::uint64_t ticket = 0;
    std::uint64_t fingerprint = 0;  // Recognizes the command if it is sent again.
    KeyIntervals intervals{};
    std::vector<char> keys{};  // Backs the intervals of a claim in the queue.
    // See RenewedKeysOf. Null for an active hold.
    std::shared_ptr<const std::vector<std::string>> renewed_keys{};
    Wait wait{};
    std::string user{};
    std::uint64_t bytes = 0;  // Its part of the Usage.
    // One of the claims that it waits for. For a granted hold, the one that its commit waits for.
    ClaimId blocker = 0;

    Command command{};                // Valid while there is a waiter.
    CommandWaiter* waiter = nullptr;  // Null once it is answered.
    std::uint64_t answer_tick = 0;    // The waiter is answered by then.
    std::chrono::nanoseconds waits_until{0};

    ClaimId own_hold = 0;  // For a holder's commit.
    // See Setup. For a hold, it describes a commit that was passed on and has no reply yet.
    bool keeps_order = false;

    // For a hold.
    HoldName name{};
    std::uint64_t auth_revision = 0;  // At which its spans were authorized.
    bool is_granted = false;
    std::chrono::milliseconds timeout{0};
    std::chrono::nanoseconds granted_at{0};
    std::chrono::nanoseconds renewed_at{0};
  };
  struct KeptTicket {
    std::uint64_t ticket = 0;
    std::chrono::nanoseconds until{0};
    ClaimId placeholder = 0;  // See AwaitTurn.
    Wait wait{};
  };
  struct Usage {
    std::size_t claims = 0;
    std::uint64_t bytes = 0;
  };
  // The memory for holds, or that for writes.
  struct Room {
    bool Admits(const Claim& claim) const;
    void Add(const Claim& claim);
    void Remove(const Claim& claim);

    Usage total;
    std::map<std::string, Usage> by_user;
  };

  // Includes the gaps between two holders.
  bool had_holder() const {
    return granted_count_ > 0 || setup_.clock.Now() < holder_blamed_until_;
  }
  Claim* FindClaim(ClaimId id);
  Claim* FindHold(const HoldName& name);
  ClaimIndex& IndexOf(const Claim& claim);
  Room& RoomOf(const Claim& claim) { return claim.is_write() ? write_room_ : hold_room_; }
  static void NoteLimitOf(const Claim& claim);

  Claim NewClaim(Stage stage, std::uint64_t fingerprint, KeyIntervals intervals);
  ClaimId OwnHoldOf(const Author& author, std::uint64_t hold_id);
  void SubmitList(const Command& list, CommandWaiter& waiter);
  void Reauthorize(Claim& hold, const KeyIntervals& intervals, std::uint64_t auth_revision);
  void KeepTicket(const Claim& claim);
  void Enqueue(Claim claim, const Command& command, CommandWaiter& waiter);
  void AwaitTurn(Claim& claim, const Command& command, CommandWaiter& waiter);
  CommandWaiter* TakeWaiter(Claim& claim);
  // Ignores a claim that has ended. Its waiter, if any, gets kOverloaded.
  void EndClaim(ClaimId id);
  void EndClaimsIf(const std::function<bool(const Claim&)>& is_overdue);
  void Sweep(std::chrono::nanoseconds now);
  bool MustStopWaiting(const Claim& claim) const {
    return claim.stage != Stage::kActiveHold && claim.wait.stops_at <= setup_.clock.Now();
  }
  void StopDueWaits();

  ClaimId FindBlocker(const Claim& claim);
  void WakeBlockedBy(ClaimId blocker);
  void SetBlocker(Claim& claim, ClaimId blocker);
  // Whether `hold` is `other`, or its commit waits for `other`, possibly through more commits.
  bool DependsOn(ClaimId hold, ClaimId other);
  void AdvanceWoken();
  void Advance(Claim& claim);
  void PassOn(const Command& command, CommandWaiter& waiter, std::vector<ClaimId> own_holds);
  void EndWritesFarBehind(RequestTag tag);
  void GrantDrained();

  const Setup setup_;
  std::uint64_t ticks_ = 0;
  ClaimId last_id_ = 0;
  std::map<ClaimId, Claim> claims_;
  std::map<HoldName, ClaimId> holds_;
  std::map<std::uint64_t, KeptTicket> kept_tickets_;  // By fingerprint.
  // The session and sequence of each claim that has a waiter.
  std::set<std::tuple<std::uint64_t, std::uint64_t, ClaimId>> waiting_tags_;
  ClaimIndex parked_writes_;
  ClaimIndex queued_holds_;
  ClaimIndex active_holds_;
  std::set<std::pair<ClaimId, ClaimId>> waits_;        // A blocker, and a claim that it blocks.
  std::set<std::pair<std::uint64_t, ClaimId>> woken_;  // Claims without a blocker, by ticket.
  std::set<ClaimId> draining_;                         // Active holds that are not granted yet.
  bool is_scan_due_ = false;
  std::uint64_t scan_debt_ = 0;  // See GrantDrained.
  std::chrono::nanoseconds next_sweep_{0};
  bool is_check_due_ = false;
  std::vector<ClaimId> unchecked_;  // Claims that have arrived since the last check.
  std::chrono::nanoseconds next_stop_ = std::chrono::nanoseconds::max();  // It may be too early.
  Room hold_room_;
  Room write_room_;
  std::uint64_t unanswered_bytes_ = 0;
  std::size_t granted_count_ = 0;
  std::chrono::nanoseconds holder_blamed_until_{0};
};

}  // namespace firn

// SPDX-License-Identifier: Apache-2.0
// A reply may submit another command, so no reference to a claim is used after one.
#include "replica/hold_queue.h"

#include <algorithm>
#include <string_view>

#include "base/no_wait_hold.h"
#include "db/read/expiry_margin.h"
#include "limits/limit.h"
#include "replica/state/session_table.h"
#include "replica/types/commit_list.h"
#include "replica/types/database_commands.h"
#include "replica/types/held_reply.h"

namespace firn {
namespace {

constexpr std::chrono::milliseconds kHoldTimeoutMax{5'000};
constexpr std::chrono::minutes kHoldAgeMax{10};

constexpr std::chrono::seconds kKeptTicketTime{5};
constexpr std::size_t kKeptTicketsMax = 4 * HoldQueue::kClaimsMax;

// Leaves a margin, because a write can still be overtaken after it is passed on.
constexpr std::uint64_t kSequencesBehindMax = SessionTable::kResultsMax * 7 / 8;

// A few milliseconds of work.
constexpr std::uint64_t kScannedKeysPerSweep = 50'000;

// A collision gives a command the ticket and the wait of another, so it may pass a hold, or have
// its own skipped. Only progress depends on that.
std::uint64_t FingerprintOf(const Command& command) {
  const std::hash<std::string_view> hash;
  return (hash(command.author.user) + command.tag.session) * 31 + hash(command.operations);
}

std::uint64_t KeyBytesOf(const KeyIntervals& intervals) {
  std::uint64_t bytes = 0;
  for (const KeyInterval& interval : intervals) {
    bytes += interval.lower.key.size() + interval.upper.key.size();
  }
  return bytes;
}

// The renewed keys outweigh the intervals only if many of them lie in one interval.
std::uint64_t MemoryBytesOf(const KeyIntervals& intervals, const std::vector<std::string>& keys) {
  constexpr std::uint64_t kBytesPerInterval = 200;  // With its node in the index.
  std::uint64_t key_bytes = 0;
  for (const std::string& key : keys) {
    key_bytes += sizeof(std::string) + key.size();
  }
  return std::max(key_bytes, KeyBytesOf(intervals) + intervals.size() * kBytesPerInterval);
}

// Points the intervals at the returned copy.
std::vector<char> CopyKeysOf(KeyIntervals& intervals) {
  std::vector<char> keys(KeyBytesOf(intervals));
  char* next = keys.data();
  for (KeyInterval& interval : intervals) {
    for (std::string_view* key : {&interval.lower.key, &interval.upper.key}) {
      *key = {next, key->copy(next, key->size())};
      next += key->size();
    }
  }
  return keys;
}

void ReplyIfWaiting(CommandWaiter* waiter, CommandStatus status) {
  if (waiter != nullptr) {
    waiter->OnReply({.status = status});
  }
}

// An active hold waits only for pending writes. So does every claim while no hold is granted. Those
// writes may be stalled for ever, whereas a granted hold ends unless its holder renews it.
CommandReply ReplyToResend(bool is_active_hold, bool had_holder) {
  return is_active_hold || !had_holder ? CommandReply{.status = CommandStatus::kOverloaded}
                                       : HeldReply();
}

}  // namespace

void HoldQueue::SubmitHold(const Command& command, CommandWaiter& waiter) {
  const HoldCommand request = DecodeHold(command.operations).value();
  const std::chrono::milliseconds timeout = std::min(request.timeout, kHoldTimeoutMax);
  HoldName name(command.author.user, request.id);
  const std::uint64_t auth_revision = command.author.auth_revision;
  if (Claim* hold = FindHold(name);
      hold != nullptr && hold->auth_revision != auth_revision && !request.spans.empty()) {
    Reauthorize(*hold, IntervalsOf(request.spans), auth_revision);
  }
  Claim* known = FindHold(name);
  if (timeout.count() == 0) {
    EndClaim(known != nullptr ? known->id : 0);
    waiter.OnReply({.status = CommandStatus::kDone});
  } else if (known != nullptr && known->is_granted && known->auth_revision == auth_revision) {
    known->timeout = timeout;
    known->renewed_at = setup_.clock.Now();
    waiter.OnReply({.status = CommandStatus::kDone});
  } else if (request.spans.empty()) {
    waiter.OnReply({.status = CommandStatus::kDone});
  } else if (known != nullptr && MustStopWaiting(*known)) {
    EndClaim(known->id);
    waiter.OnReply({.status = CommandStatus::kDone});
  } else if (known != nullptr) {
    CommandWaiter* superseded = TakeWaiter(*known);
    AwaitTurn(*known, command, waiter);
    ReplyIfWaiting(superseded, CommandStatus::kOverloaded);
  } else {
    Claim hold = NewClaim(Stage::kQueuedHold, FingerprintOf(command), IntervalsOf(request.spans));
    hold.name = std::move(name);
    hold.auth_revision = auth_revision;
    hold.timeout = timeout;
    Enqueue(std::move(hold), command, waiter);
  }
}

void HoldQueue::SubmitWrite(const Command& command, CommandWaiter& waiter) {
  if (command.kind == Command::Kind::kCommitList) {
    return SubmitList(command, waiter);
  }
  WrittenKeys written = KeysWrittenBy(command);
  const ClaimId own_hold = OwnHoldOf(command.author, written.hold);
  Claim write = NewClaim(Stage::kParkedWrite, FingerprintOf(command), std::move(written.intervals));
  write.keeps_order = setup_.keeps_order(command);
  if (const Claim* hold = FindClaim(own_hold)) {
    write.own_hold = hold->id;
    write.ticket = hold->ticket;
  }
  if (MustStopWaiting(write) || FindBlocker(write) == 0) {
    PassOn(command, waiter, {write.own_hold});
  } else if (written.hold == kNoWaitHoldId && write.own_hold == 0) {
    waiter.OnReply(HeldReply());
  } else {
    Enqueue(std::move(write), command, waiter);
  }
}

// Returns the granted hold that a write names, or 0. One that is not granted yet ends, because the
// write's transaction has gone on without it.
HoldQueue::ClaimId HoldQueue::OwnHoldOf(const Author& author, std::uint64_t hold_id) {
  const HoldName name(author.user, hold_id);
  if (const Claim* hold = FindHold(name); hold != nullptr && !hold->is_granted) {
    EndClaim(hold->id);
  }
  AdvanceWoken();  // Writes whose hold has just ended go first.
  const Claim* hold = FindHold(name);
  return hold != nullptr && hold->is_granted ? hold->id : 0;
}

// The commit takes no ticket, because it joins the queue only when it is sent alone.
bool HoldQueue::WouldPark(const Command& commit, const Command& list) {
  if (empty()) {
    return false;
  }
  WrittenKeys written = KeysWrittenBy(commit);
  const ClaimId own_hold = OwnHoldOf(commit.author, written.hold);
  return FindBlocker({.ticket = last_id_ + 1,
                      .intervals = std::move(written.intervals),
                      .own_hold = own_hold,
                      .keeps_order = setup_.keeps_order(list)}) != 0;
}

void HoldQueue::SubmitList(const Command& list, CommandWaiter& waiter) {
  std::vector<ClaimId> own_holds;
  ForEachListedCommit(list, [&](const Command& commit) {
    own_holds.push_back(OwnHoldOf(list.author, SplitCheckedCommit(commit.operations).head.hold));
  });
  PassOn(list, waiter, std::move(own_holds));
}

void HoldQueue::AbortPending() {
  std::vector<CommandWaiter*> waiters;
  while (!claims_.empty()) {
    waiters.push_back(TakeWaiter(claims_.begin()->second));
    EndClaim(claims_.begin()->first);
  }
  for (CommandWaiter* waiter : waiters) {
    ReplyIfWaiting(waiter, CommandStatus::kNotLeader);
  }
}

// The forwarder counts in ticks, so at a fast tick it would give up before kWaitMax.
void HoldQueue::Tick() {
  ++ticks_;
  EndClaimsIf([this](const Claim& claim) {
    return claim.waiter != nullptr && claim.answer_tick <= ticks_;
  });
}

// Does all that depends on the time. A wait ends at the last sweep before its limit.
void HoldQueue::Sweep(std::chrono::nanoseconds now) {
  next_sweep_ = now + kExpiryCheckInterval;
  is_check_due_ = true;
  is_scan_due_ = true;  // A pending write may have been refused.
  scan_debt_ -= std::min(scan_debt_, kScannedKeysPerSweep);
  std::erase_if(kept_tickets_, [now](const auto& kept) { return kept.second.until <= now; });
  EndClaimsIf([&](const Claim& claim) {
    return claim.is_granted
               ? now >= std::min(claim.renewed_at + claim.timeout, claim.granted_at + kHoldAgeMax)
               : claim.waits_until < next_sweep_;
  });
}

void HoldQueue::EndClaimsIf(const std::function<bool(const Claim&)>& is_overdue) {
  std::vector<ClaimId> ended;
  for (const auto& [id, claim] : claims_) {
    if (!is_overdue(claim)) {
      continue;
    }
    if (!claim.is_granted) {
      NoteLimitOf(claim);
      KeepTicket(claim);
    }
    ended.push_back(id);
  }
  for (const ClaimId id : ended) {
    EndClaim(id);
  }
}

void HoldQueue::Turn() {
  const std::chrono::nanoseconds now = setup_.clock.Now();
  if (now >= next_stop_) {
    AdvanceWoken();  // A hold whose turn has come need not be skipped.
    StopDueWaits();
  }
  if (now >= next_sweep_) {
    Sweep(now);
  }
  AdvanceWoken();
  if (!draining_.empty() && is_scan_due_ && scan_debt_ < kScannedKeysPerSweep) {
    GrantDrained();
  }
}

std::vector<HoldQueue::WaitingKeys> HoldQueue::TakeKeysToCheck() {
  std::vector<WaitingKeys> waiting;
  const auto add = [&waiting](const Claim* claim) {
    if (claim != nullptr && claim->renewed_keys != nullptr && !claim->renewed_keys->empty()) {
      waiting.push_back({.ticket = claim->ticket, .keys = claim->renewed_keys});
    }
  };
  if (std::exchange(is_check_due_, false)) {
    for (const auto& [id, claim] : claims_) {
      add(&claim);
    }
  } else {
    for (const ClaimId id : unchecked_) {
      add(FindClaim(id));
    }
  }
  unchecked_.clear();
  return waiting;
}

void HoldQueue::NoteExpiries(const Expiries& expiries) {
  for (auto& [id, claim] : claims_) {
    const auto expiry = expiries.find(claim.ticket);
    if (claim.renewed_keys == nullptr || expiry == expiries.end()) {
      continue;
    }
    claim.wait.stops_at = EndOfWait(claim.wait.began, expiry->second);
    next_stop_ = std::min(next_stop_, claim.wait.stops_at);
    if (const auto kept = kept_tickets_.find(claim.fingerprint); kept != kept_tickets_.end()) {
      kept->second.wait = claim.wait;
    }
  }
  Turn();
}

// The holds that a write passes stay, because their transactions may not have read its keys.
// A claim that has been answered stops when it is sent again.
void HoldQueue::StopDueWaits() {
  std::set<std::pair<std::uint64_t, ClaimId>> by_ticket;
  next_stop_ = std::chrono::nanoseconds::max();
  for (const auto& [id, claim] : claims_) {
    if (MustStopWaiting(claim)) {
      by_ticket.emplace(claim.ticket, id);
    } else if (claim.stage != Stage::kActiveHold) {
      next_stop_ = std::min(next_stop_, claim.wait.stops_at);
    }
  }
  for (const auto& [ticket, id] : by_ticket) {
    Claim* const claim = FindClaim(id);
    if (claim == nullptr || claim->waiter == nullptr) {
      continue;
    }
    if (claim->is_write()) {
      Advance(*claim);
    } else {
      CommandWaiter* const waiter = TakeWaiter(*claim);
      EndClaim(id);
      waiter->OnReply({.status = CommandStatus::kDone});
    }
  }
}

HoldStatus HoldQueue::status() const {
  return {.granted = granted_count_,
          .waiting = hold_room_.total.claims - granted_count_,
          .waiting_writes = write_room_.total.claims};
}

// Any user may fill the room. Beyond it lies a reserve of half its size, of which each user gets an
// eighth, so that one user cannot take away the holds of the others.
bool HoldQueue::Room::Admits(const Claim& claim) const {
  const auto fits = [&claim](const Usage& usage, std::uint64_t sixteenths) {
    return usage.claims < kClaimsMax * sixteenths / 16 &&
           usage.bytes + claim.bytes <= kMemoryBytesMax * sixteenths / 16;
  };
  const auto own = by_user.find(claim.user);
  return total.claims == 0 || fits(total, 16) ||
         (fits(total, 24) && fits(own != by_user.end() ? own->second : Usage{}, 1));
}

void HoldQueue::Room::Add(const Claim& claim) {
  for (Usage* usage : {&total, &by_user[claim.user]}) {
    *usage = {.claims = usage->claims + 1, .bytes = usage->bytes + claim.bytes};
  }
}

void HoldQueue::Room::Remove(const Claim& claim) {
  Usage& own = by_user.at(claim.user);
  for (Usage* usage : {&total, &own}) {
    *usage = {.claims = usage->claims - 1, .bytes = usage->bytes - claim.bytes};
  }
  if (own.claims == 0) {
    by_user.erase(claim.user);
  }
}

HoldQueue::Claim* HoldQueue::FindClaim(ClaimId id) {
  const auto found = claims_.find(id);
  return found != claims_.end() ? &found->second : nullptr;
}

HoldQueue::Claim* HoldQueue::FindHold(const HoldName& name) {
  const auto found = holds_.find(name);
  return found != holds_.end() ? FindClaim(found->second) : nullptr;
}

ClaimIndex& HoldQueue::IndexOf(const Claim& claim) {
  if (claim.is_write()) {
    return parked_writes_;
  }
  return claim.stage == Stage::kQueuedHold ? queued_holds_ : active_holds_;
}

void HoldQueue::NoteLimitOf(const Claim& claim) {
  NoteLimitReached(claim.is_write() ? Limit::kHeldWrites : Limit::kHolds);
}

HoldQueue::Claim HoldQueue::NewClaim(Stage stage, std::uint64_t fingerprint,
                                     KeyIntervals intervals) {
  const auto kept = kept_tickets_.extract(fingerprint);
  if (kept) {
    EndClaim(kept.mapped().placeholder);
  }
  const ClaimId id = ++last_id_;
  return {.id = id,
          .stage = stage,
          .ticket = kept ? kept.mapped().ticket : id,
          .fingerprint = fingerprint,
          .intervals = std::move(intervals),
          .wait = kept ? kept.mapped().wait : Wait{.began = setup_.clock.Now()}};
}

// Permissions have changed, and `intervals` are the keys that the user may still hold.
void HoldQueue::Reauthorize(Claim& hold, const KeyIntervals& intervals,
                            std::uint64_t auth_revision) {
  const auto is_same = [](const KeyInterval& a, const KeyInterval& b) {
    return a.lower == b.lower && a.upper == b.upper;
  };
  if (std::ranges::equal(hold.intervals, intervals, is_same)) {
    hold.auth_revision = auth_revision;
  } else {
    EndClaim(hold.id);
  }
}

void HoldQueue::KeepTicket(const Claim& claim) {
  if (kept_tickets_.size() < kKeptTicketsMax) {
    kept_tickets_.try_emplace(claim.fingerprint,
                              KeptTicket{.ticket = claim.ticket,
                                         .until = setup_.clock.Now() + kKeptTicketTime,
                                         .placeholder = claim.is_write() ? claim.id : 0,
                                         .wait = claim.wait});
  }
}

void HoldQueue::Enqueue(Claim claim, const Command& command, CommandWaiter& waiter) {
  claim.renewed_keys = std::make_shared<const std::vector<std::string>>(RenewedKeysOf(command));
  claim.user = command.author.user;
  claim.bytes = MemoryBytesOf(claim.intervals, *claim.renewed_keys);
  if (!RoomOf(claim).Admits(claim)) {
    NoteLimitOf(claim);
    if (!claim.is_write()) {
      return waiter.OnReply({.status = CommandStatus::kDone});
    }
    KeepTicket(claim);
    return waiter.OnReply({.status = CommandStatus::kOverloaded});
  }
  RoomOf(claim).Add(claim);
  const ClaimId id = claim.id;
  Claim& queued = claims_.emplace(id, std::move(claim)).first->second;
  queued.keys = CopyKeysOf(queued.intervals);
  IndexOf(queued).Insert(queued.intervals, id, queued.ticket);
  if (!queued.is_write()) {
    holds_.emplace(queued.name, id);
  }
  woken_.emplace(queued.ticket, id);
  unchecked_.push_back(id);
  next_stop_ = std::min(next_stop_, queued.wait.stops_at);
  AwaitTurn(queued, command, waiter);
}

// An unanswered command occupies the budgets of the members that it came through. One that is too
// large for that is answered at once. Its claim stays as a placeholder, or it could starve.
void HoldQueue::AwaitTurn(Claim& claim, const Command& command, CommandWaiter& waiter) {
  claim.waits_until = setup_.clock.Now() + kWaitMax;
  claim.answer_tick = ticks_ + kUnansweredTicksMax;
  if (unanswered_bytes_ + command.queued_bytes() > kUnansweredBytesMax) {
    NoteLimitOf(claim);
    KeepTicket(claim);
    return waiter.OnReply(ReplyToResend(claim.stage == Stage::kActiveHold, had_holder()));
  }
  unanswered_bytes_ += command.queued_bytes();
  claim.command = command;
  claim.waiter = &waiter;
  waiting_tags_.emplace(command.tag.session, command.tag.sequence, claim.id);
}

CommandWaiter* HoldQueue::TakeWaiter(Claim& claim) {
  unanswered_bytes_ -= claim.waiter != nullptr ? claim.command.queued_bytes() : 0;
  waiting_tags_.erase({claim.command.tag.session, claim.command.tag.sequence, claim.id});
  return std::exchange(claim.waiter, nullptr);
}

void HoldQueue::EndClaim(ClaimId id) {
  const auto ended = claims_.extract(id);
  if (!ended) {
    return;
  }
  Claim& claim = ended.mapped();
  IndexOf(claim).Erase(claim.intervals, id);
  RoomOf(claim).Remove(claim);
  if (claim.is_granted) {
    --granted_count_;
    holder_blamed_until_ = setup_.clock.Now() + kWaitMax;
  }
  holds_.erase(claim.name);
  draining_.erase(id);
  woken_.erase({claim.ticket, id});
  SetBlocker(claim, 0);
  WakeBlockedBy(id);
  if (CommandWaiter* waiter = TakeWaiter(claim)) {
    waiter->OnReply(ReplyToResend(claim.stage == Stage::kActiveHold, had_holder()));
  }
}

void HoldQueue::WakeBlockedBy(ClaimId blocker) {
  for (auto wait = waits_.lower_bound({blocker, 0}); wait != waits_.end() && wait->first == blocker;
       wait = waits_.erase(wait)) {
    woken_.emplace(claims_.at(wait->second).ticket, wait->second);
  }
}

HoldQueue::ClaimId HoldQueue::FindBlocker(const Claim& claim) {
  if (claims_.contains(claim.own_hold)) {
    return active_holds_.FindOverlap(claim.intervals, {.accepts = [&](ClaimId hold) {
                                       return !DependsOn(hold, claim.own_hold);
                                     }});
  }
  const ClaimIndex::Filter earlier{.before_ticket = claim.ticket};
  ClaimId blocker = queued_holds_.FindOverlap(claim.intervals, earlier);
  if (blocker == 0 && !claim.is_write()) {
    blocker = parked_writes_.FindOverlap(claim.intervals, earlier);
  }
  const auto may_overtake = [&](ClaimId hold) {
    return !claim.keeps_order || !claims_.at(hold).keeps_order;
  };
  return blocker != 0 ? blocker
                      : active_holds_.FindOverlap(claim.intervals, {.accepts = may_overtake});
}

void HoldQueue::SetBlocker(Claim& claim, ClaimId blocker) {
  waits_.erase({std::exchange(claim.blocker, blocker), claim.id});
  if (Claim* hold = FindClaim(claim.own_hold)) {
    hold->blocker = blocker;
  }
  if (blocker != 0) {
    waits_.emplace(blocker, claim.id);
  }
}

// The chain ends, because FindBlocker never closes a cycle.
bool HoldQueue::DependsOn(ClaimId hold, ClaimId other) {
  const Claim* link = FindClaim(hold);
  while (link != nullptr && link->id != other) {
    link = FindClaim(link->blocker);
  }
  return link != nullptr;
}

void HoldQueue::AdvanceWoken() {
  while (!woken_.empty()) {
    Claim& claim = claims_.at(woken_.extract(woken_.begin()).value().second);
    SetBlocker(claim, FindBlocker(claim));
    if (claim.blocker == 0) {
      Advance(claim);
    }
  }
}

void HoldQueue::Advance(Claim& claim) {
  if (!claim.is_write()) {
    queued_holds_.Erase(claim.intervals, claim.id);
    active_holds_.Insert(claim.intervals, claim.id, claim.ticket);
    claim.stage = Stage::kActiveHold;
    claim.renewed_keys = nullptr;
    draining_.insert(claim.id);
    is_scan_due_ = true;
  } else if (CommandWaiter* waiter = TakeWaiter(claim)) {
    const Command command = claim.command;
    const ClaimId own_hold = claim.own_hold;
    EndClaim(claim.id);
    PassOn(command, *waiter, {own_hold});
  }
}

// The hold lasts until its commit is applied, because small writes overtake one that is large or
// needs cold rows. It also outlasts a reply after which the same commit is sent again.
// Writes that cannot overtake the commit follow it at once, and share its sync.
void HoldQueue::PassOn(const Command& command, CommandWaiter& waiter,
                       std::vector<ClaimId> own_holds) {
  EndWritesFarBehind(command.tag);
  std::erase(own_holds, 0);
  if (own_holds.empty()) {
    return setup_.pass_on(command, waiter);
  }
  for (const ClaimId id : own_holds) {
    if (Claim* hold = FindClaim(id); hold != nullptr && setup_.keeps_order(command)) {
      hold->keeps_order = true;
      WakeBlockedBy(id);
    }
  }
  const auto finish = [this, ids = std::move(own_holds), &waiter](const CommandReply& reply) {
    const bool is_sent_again = reply.status == CommandStatus::kOverloaded ||
                               reply.outcome.code == Outcome::Code::kAuthChanged;
    for (const ClaimId id : ids) {
      if (!is_sent_again) {
        EndClaim(id);
      } else if (Claim* hold = FindClaim(id)) {
        hold->keeps_order = false;
      }
    }
    waiter.OnReply(reply);
  };
  setup_.pass_on(command, NewWaiter(finish));
}

// If they stayed, they would get kForgotten, which does not say that they were never applied.
void HoldQueue::EndWritesFarBehind(RequestTag tag) {
  if (tag.session == 0 || tag.sequence <= kSequencesBehindMax) {
    return;
  }
  const std::vector behind(
      waiting_tags_.lower_bound({tag.session, 0, 0}),
      waiting_tags_.lower_bound({tag.session, tag.sequence - kSequencesBehindMax, 0}));
  for (const auto& [session, sequence, id] : behind) {
    if (const Claim* write = FindClaim(id)) {
      NoteLimitOf(*write);
      KeepTicket(*write);
      EndClaim(id);
    }
  }
}

// Scanning the pending writes spares the write path all bookkeeping. They are usually a few groups.
// Under a backlog, the debt makes scans rarer, which delays only grants.
void HoldQueue::GrantDrained() {
  is_scan_due_ = false;
  std::set<ClaimId> drained = draining_;
  const ClaimIndex::Filter exclude{.accepts = [&](ClaimId hold) {
    ++scan_debt_;
    drained.erase(hold);
    return drained.empty();
  }};
  setup_.visit_pending([&](const Command& command) {
    ++scan_debt_;
    if (!drained.empty()) {
      const WrittenKeys written = KeysWrittenBy(command);
      scan_debt_ += written.visited_spans;
      active_holds_.FindOverlap(written.intervals, exclude);
    }
  });
  for (const ClaimId id : drained) {
    if (draining_.erase(id) > 0) {
      Claim& hold = claims_.at(id);
      hold.is_granted = true;
      hold.granted_at = hold.renewed_at = setup_.clock.Now();
      ++granted_count_;
      ReplyIfWaiting(TakeWaiter(hold), CommandStatus::kDone);
    }
  }
}

}  // namespace firn

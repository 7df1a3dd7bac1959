// SPDX-License-Identifier: Apache-2.0
// docs/internals/protocol/peer.md, "Clocks", defines the messages.
#include "replica/cluster_clock.h"

#include <algorithm>
#include <string>
#include <utility>

#include "base/coding.h"
#include "raft/membership.h"

namespace firn {
namespace {

// Clocks that differ by less agree.
constexpr std::chrono::milliseconds kAgreementTolerance{250};
// The uptime is read at every tick. After a longer gap, the machine may have been suspended.
constexpr std::chrono::seconds kUptimeGapMax{2};
constexpr std::chrono::milliseconds kReadingTimeMax{20};
// An older reading is from a member that is down. It counts only while it agrees with the majority.
constexpr std::chrono::seconds kReadingAgeMax{5};
// A busy leader logs its record this often, which bounds the drift that a restart must bridge.
constexpr std::chrono::minutes kRecordInterval{1};
// Makes any offset positive, for QuorumValue.
constexpr std::int64_t kOffsetBias = std::int64_t{1} << 61;
// If the clocks differ by more, one of them decides. A group with more would refuse lifetimes.
constexpr std::chrono::minutes kDoubtMax{1};

// Whether this member has taken a time from the wall clocks that the log still awaits: the
// cluster's first one, or the end of a downtime.
bool IsProvisional(const TimeRecord& own, const Applier& applier) {
  const std::optional<TimeRecord>& logged = applier.state().time_record;
  return logged ? logged->boot != own.boot && own.gap > logged->gap
                : applier.cluster_level() >= kClusterLevel;
}

// How much later that time may be, because no majority of the clocks agrees. Meanwhile it stays out
// of the log, and lifetimes start that much later, so that it may still be corrected.
UnixTime DoubtOf(const TimeRecord& own, const Applier& applier, const ClockStatus& clocks) {
  return IsProvisional(own, applier) && clocks.uncertainty <= kDoubtMax ? clocks.uncertainty
                                                                        : UnixTime{0};
}

}  // namespace

ClusterClock::Time ClusterClock::ReadUptime() {
  const Time now = std::chrono::floor<Time>(setup_.clock.SinceBoot());
  if (std::chrono::abs(now - std::exchange(last_uptime_, now)) > kUptimeGapMax) {
    readings_.clear();
  }
  return now;
}

void ClusterClock::Tick() {
  const bool is_due = ticks_ % setup_.config.election_ticks == 0;
  const std::optional<ClusterTime> time = Read(is_due && setup_.clock.IsSynchronized());
  const Time wall = offset_ + (record_ ? record_->offset : applied().wall_offset());
  std::erase_if(readings_, [&](const auto& entry) {
    const auto& [member, reading] = entry;
    const bool agrees = reading.offsets.low - kAgreementTolerance <= wall &&
                        wall <= reading.offsets.high + kAgreementTolerance;
    return !applied().members.contains(member) ||
           (last_uptime_ - reading.received_at > kReadingAgeMax && !agrees);
  });
  ++ticks_;
  if (!is_due && (time || (!is_current() && unknown_at_ + 1 < ticks_))) {
    return;
  }
  std::string probe;
  PutLittle(probe, setup_.config.boot);
  PutLittle(probe, static_cast<std::uint64_t>(last_uptime_.count()));
  for (const auto& [id, member] : applied().members) {
    if (id != setup_.config.id && (!member.is_unstarted() || setup_.is_active(id))) {
      setup_.peers.Send({PeerMessageKind::kClockProbe, id, probe});
    }
  }
}

void ClusterClock::ReceiveProbe(NodeId from, std::string_view bytes) {
  if (bytes.size() == 2 * sizeof(std::uint64_t)) {
    std::string report(bytes);
    PutLittle(report, static_cast<std::uint64_t>(setup_.clock.ExactUnixNow().count()));
    if (logged_ && logged_->boot == boot_ && Read()) {
      report += Encode(*record_);
    }
    setup_.peers.Send({PeerMessageKind::kClockReport, from, std::move(report)});
  }
}

void ClusterClock::ReceiveReport(NodeId from, std::string_view bytes) {
  Decoder in(bytes);
  const auto boot = in.Little<std::uint64_t>();
  const Time sent(in.Little<std::uint64_t>());
  const Time wall = std::clamp(Time(in.Little<std::uint64_t>()), Time{0}, Time(kOffsetBias / 2));
  const Time now = ReadUptime();
  if (!in.ok() || boot != setup_.config.boot || sent < Time{0} || sent > now) {
    return;
  }
  const Offsets offsets{.low = wall - now, .high = wall - sent};
  const auto [entry, is_new] = readings_.try_emplace(from, Reading{offsets, now});
  Reading& reading = entry->second;
  // A slow round trip that fits the last reading adds nothing to it.
  if (offsets.low > reading.offsets.low || offsets.high < reading.offsets.high) {
    reading.offsets = offsets;
  }
  reading.received_at = now;

  std::optional<TimeRecord> reported = DecodeTimeRecord(in.rest());
  if (reported && logged_ && reported->boot == logged_->boot && reported->boot != boot_) {
    // The record is from within the round trip. The clocks say from when, or else the record so
    // far. The end of the trip is the safe guess, because keys then only live longer.
    const std::optional<Offsets> agreed = Agree(setup_.clock.ExactUnixNow() - now);
    Time made_at = now;
    if (agreed && agreed->low == agreed->high) {
      made_at = reported->wall() - agreed->low;
    } else if (record_ && record_->boot == boot_) {
      made_at = record_->since_boot + reported->confirmed - record_->confirmed;
    }
    reported->since_boot = std::clamp(made_at, sent, now);
    reported->boot = boot_;
    record_ = reported;
    awaits_report_until_ = 0;
  }
}

std::optional<ClusterClock::Offsets> ClusterClock::Agree(Time own) const {
  // Mirrored by its sign, the lowest time that a majority has not passed is a highest value too.
  const auto of_quorum = [&](Time Offsets::* bound, int sign) -> std::optional<Time> {
    const std::uint64_t value = QuorumValue(applied().membership, [&](NodeId voter) {
      const auto found = readings_.find(voter);
      if (voter != setup_.config.id && found == readings_.end()) {
        return std::uint64_t{0};
      }
      const Time offset = voter == setup_.config.id ? own : found->second.offsets.*bound;
      return static_cast<std::uint64_t>(kOffsetBias + sign * offset.count());
    });
    if (value == 0 || value == UINT64_MAX) {
      return std::nullopt;
    }
    return Time(sign * (static_cast<std::int64_t>(value) - kOffsetBias));
  };
  const std::optional<Time> low = of_quorum(&Offsets::low, 1);
  const std::optional<Time> high = of_quorum(&Offsets::high, -1);
  if (!low || !high) {
    return std::nullopt;
  }
  if (*high - *low > kAgreementTolerance) {
    return Offsets{*low, *high};
  }
  const Time nearest = std::clamp(own, *low, *high);
  return Offsets{nearest, nearest};
}

// A member that has watched the time keeps its own record, unless the leader saw something else.
void ClusterClock::FollowLog() {
  const std::optional<TimeRecord>& logged = applied().time_record;
  if (logged && logged != logged_) {
    const bool is_own = logged->boot == boot_;
    if (!record_ || record_->boot != boot_ ||
        (!is_own && (logged->gap != record_->gap ||
                     std::chrono::abs(logged->offset - record_->offset) > kAgreementTolerance))) {
      record_ = logged;
      const bool may_be_reported = !is_own && applied().members.size() > 1;
      awaits_report_until_ = may_be_reported ? ticks_ + setup_.config.election_ticks : 0;
    }
    logged_ = logged;
  }
  if (!record_ && applied().time != UnixTime{0}) {
    record_ = TimeRecord::OfWallTime(applied().time_floor);
  }
  // Every later group has confirmed more, and within one boot the uptime counts that too.
  if (record_ && record_->boot != boot_) {
    record_->confirmed = std::max<Time>(record_->confirmed, applied().time_floor);
  }
}

void ClusterClock::AdvanceRecord(ClockReading reading, const Offsets& agreed) {
  // Where the clocks disagree, take the expected time. After a reboot, that is the earlier clock's,
  // unless it has gone back by more than a slow round trip explains.
  const Time low = reading.since_boot + agreed.low;
  const Time high = reading.since_boot + agreed.high;
  Time expected = low;
  if (record_ && record_->boot == boot_) {
    expected = record_->wall() + reading.since_boot - record_->since_boot;
    if (const auto late = std::chrono::floor<UnixTime>(low - expected);
        late > kAgreementTolerance && late <= kDoubtMax &&
        IsProvisional(*record_, setup_.applier)) {
      record_->gap += late;
    }
  } else if (record_ && low + kReadingAgeMax < record_->wall()) {
    expected = high;
  } else if (record_) {
    expected = std::max<Time>(low, record_->wall() + UnixTime{1});  // The gap must grow.
  }
  reading.wall = std::clamp(expected, low, high);
  if (applied().time == UnixTime{0} && !has_proposed_) {  // Nothing expires yet.
    record_ = TimeRecord::StartingAt(reading);
    return;
  }
  record_ = Advance(*record_, reading);
  // The leader has seen time pass that is a gap here, or that a pause has hidden from this machine.
  if (const auto lag = std::chrono::floor<UnixTime>(applied().time_floor - record_->confirmed);
      lag > kAgreementTolerance) {
    record_->confirmed += lag;
    record_->gap -= std::min(lag, record_->gap);
    record_->witnessable_gap = std::min(record_->witnessable_gap, record_->gap);
    record_->standing_gap = std::min(record_->standing_gap, record_->gap);
    record_ = Advance(*record_, reading);
  }
  // Release 0.6.0 knows no offset, so a step forward hides keys, as a gap does.
  if (!may_log_record() && record_->offset > UnixTime{0}) {
    record_->gap += std::exchange(record_->offset, {});
    record_->stepped = {};
  }
}

std::optional<ClusterTime> ClusterClock::Read(bool is_synchronized) {
  const auto rounded = [](Time time) { return std::chrono::duration_cast<UnixTime>(time); };
  // A pause between the two readings would look like a step of the wall clock.
  Time uptime{0};
  Time own{0};
  do {
    uptime = ReadUptime();
    own = setup_.clock.ExactUnixNow() - uptime;
  } while (setup_.clock.SinceBoot() - uptime > kReadingTimeMax);
  const std::optional<Offsets> agreed = Agree(own);
  unknown_at_ = agreed ? unknown_at_ : ticks_;
  if (is_current()) {
    FollowLog();
  }
  // The author can report only once it has a leader and a majority, so the wait starts then.
  if (ticks_ < awaits_report_until_ &&
      (!agreed || !is_current() || setup_.raft.leader.value == 0)) {
    awaits_report_until_ = ticks_ + setup_.config.election_ticks;
  }
  const bool is_running = record_ && record_->boot == boot_;
  is_known_ = agreed && is_current() && ticks_ >= awaits_report_until_ &&
              (agreed->low == agreed->high || ticks_ > unknown_at_ + setup_.config.election_ticks);
  if (!is_known_) {
    offset_ = is_running ? record_->now() - record_->since_boot : own - applied().wall_offset();
    status_ = {};
    return std::nullopt;
  }
  const Time own_error = own - std::clamp(own, agreed->low, agreed->high);
  const bool is_witnessed = is_synchronized && agreed->low == agreed->high &&
                            std::chrono::abs(own_error) <= kAgreementTolerance;
  AdvanceRecord({.boot = boot_, .since_boot = uptime, .is_witnessed = is_witnessed}, *agreed);
  offset_ = record_->now() - uptime;
  const UnixTime unlogged = may_log_record() ? UnixTime{0} : -record_->offset;
  status_ = {.own_error = rounded(own_error),
             .uncertainty = rounded(agreed->high - agreed->low),
             .time_ahead = std::max({record_->stepped, unlogged, UnixTime{0}})};
  return ClusterTime{.now = std::max(rounded(record_->now()), UnixTime{1}),
                     .uncertainty = DoubtOf(*record_, setup_.applier, status_),
                     .floor = rounded(record_->confirmed)};
}

std::optional<ClusterTime> ClusterClock::ReadForGroup() {
  std::optional<ClusterTime> time = Read();
  has_proposed_ = has_proposed_ || time;
  if (time && may_log_record() && time->uncertainty == UnixTime{0} &&
      (SupersedesLog() || !logged_ ||
       record_->since_boot - logged_->since_boot >= kRecordInterval)) {
    time->record = record_;
  }
  return time;
}

bool ClusterClock::SupersedesLog() const {
  return is_known_ && may_log_record() && setup_.raft.role == RaftRole::kLeader &&
         DoubtOf(*record_, setup_.applier, status_) == UnixTime{0} &&
         (!logged_ || record_->Supersedes(*logged_));
}

}  // namespace firn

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
// The monotonic clock is read at every tick. After a longer gap it may have jumped.
constexpr std::chrono::seconds kMonotonicGapMax{2};
// An older reading is from a member that is down. It counts only while it agrees with the majority.
constexpr std::chrono::seconds kReadingAgeMax{5};
// A time that is ahead of the clocks loses one part in this many.
constexpr int kSlewDivisor = 16;
// Makes any offset positive, for QuorumValue.
constexpr std::int64_t kOffsetBias = std::int64_t{1} << 61;

}  // namespace

ClusterClock::Time ClusterClock::ReadMonotonic() {
  const Time now = std::chrono::floor<Time>(setup_.clock.Now());
  if (std::chrono::abs(now - std::exchange(last_monotonic_, now)) > kMonotonicGapMax) {
    readings_.clear();
    ahead_.reset();
  }
  return now;
}

void ClusterClock::Tick(bool is_current) {
  const std::optional<ClusterTime> time = Read();
  if (time && is_current && !confirmed_ && setup_.applied.time != UnixTime{0}) {
    confirmed_.emplace(agreed_, ClockRecord{.confirmed = setup_.applied.time_floor,
                                            .unconfirmed = setup_.applied.time});
  }
  std::erase_if(readings_, [this](const auto& entry) {
    const auto& [member, reading] = entry;
    const bool agrees = reading.offsets.low - kAgreementTolerance <= offset_ &&
                        offset_ <= reading.offsets.high + kAgreementTolerance;
    return !setup_.applied.members.contains(member) ||
           (last_monotonic_ - reading.received_at > kReadingAgeMax && !agrees);
  });
  if (ticks_++ % setup_.config.election_ticks != 0 && time) {
    return;
  }
  std::string probe;
  PutLittle(probe, setup_.config.boot);
  PutLittle(probe, static_cast<std::uint64_t>(last_monotonic_.count()));
  for (const auto& [id, member] : setup_.applied.members) {
    if (id != setup_.config.id && (!member.is_unstarted() || setup_.is_active(id))) {
      setup_.peers.Send({PeerMessageKind::kClockProbe, id, probe});
    }
  }
}

void ClusterClock::ReceiveProbe(NodeId from, std::string_view bytes) {
  if (bytes.size() == 2 * sizeof(std::uint64_t)) {
    std::string report(bytes);
    PutLittle(report, static_cast<std::uint64_t>(setup_.clock.ExactUnixNow().count()));
    setup_.peers.Send({PeerMessageKind::kClockReport, from, std::move(report)});
  }
}

void ClusterClock::ReceiveReport(NodeId from, std::string_view bytes) {
  Decoder in(bytes);
  const auto boot = in.Little<std::uint64_t>();
  const Time sent(in.Little<std::uint64_t>());
  const Time wall = std::clamp(Time(in.Little<std::uint64_t>()), Time{0}, Time(kOffsetBias / 2));
  const Time now = ReadMonotonic();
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
}

std::optional<ClusterClock::Offsets> ClusterClock::Agree(Time own) const {
  // Mirrored by its sign, the lowest time that a majority has not passed is a highest value too.
  const auto of_quorum = [&](Time Offsets::* bound, int sign) -> std::optional<Time> {
    const std::uint64_t value = QuorumValue(setup_.applied.membership, [&](NodeId voter) {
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

std::optional<ClusterClock::Time> ClusterClock::OffsetIfAhead(Time monotonic, Time high) {
  const Time floor = setup_.applied.time_floor;
  const auto slewed = [&] {
    const Time elapsed = monotonic - ahead_->monotonic;
    return ahead_->time + elapsed - elapsed / kSlewDivisor;
  };
  if (ahead_ ? slewed() < floor : monotonic + high + kAgreementTolerance < floor) {
    ahead_ = {.time = floor, .monotonic = monotonic};
  }
  if (ahead_ && slewed() <= monotonic + high) {
    ahead_.reset();
  }
  return ahead_ ? std::optional(slewed() - monotonic) : std::nullopt;
}

std::optional<ClusterTime> ClusterClock::Read() {
  const Time monotonic = ReadMonotonic();
  const Time own = setup_.clock.ExactUnixNow() - monotonic;
  const std::optional<Offsets> agreed = Agree(own);
  unknown_at_ = agreed ? unknown_at_ : ticks_;
  is_known_ = agreed &&
              (agreed->low == agreed->high || ticks_ > unknown_at_ + setup_.config.election_ticks);
  if (!is_known_) {
    offset_ = own;
    status_ = {};
    return std::nullopt;
  }
  const auto rounded = [](Time time) { return std::chrono::duration_cast<UnixTime>(time); };
  const std::optional<Time> ahead = OffsetIfAhead(monotonic, agreed->high);
  offset_ = ahead.value_or(agreed->low);
  status_ = {.own_error = rounded(own - std::clamp(own, agreed->low, agreed->high)),
             .uncertainty = rounded(ahead ? Time{0} : agreed->high - agreed->low),
             .time_ahead = rounded(ahead.value_or(agreed->high) - agreed->high)};
  const UnixTime now = std::max(rounded(monotonic + offset_), UnixTime{1});
  agreed_.monotonic = monotonic;
  agreed_.wall = now;
  const UnixTime confirmed = confirmed_ ? confirmed_->Now() : UnixTime{0};
  return ClusterTime{.now = now,
                     .uncertainty = status_.uncertainty,
                     .floor = ahead ? now : std::clamp(confirmed, UnixTime{0}, now)};
}

}  // namespace firn

// SPDX-License-Identifier: Apache-2.0
#include "simulation/mirror_history.h"

#include <algorithm>
#include <array>
#include <utility>

#include "base/printable.h"

namespace firn::simulation {
namespace {

std::string SubjectOf(const MirrorRead& read) {
  constexpr std::array kSubjects = {"a plain read with a mirror", "a snapshot with a mirror",
                                    "a transaction that writes nothing",
                                    "a transaction that fails"};
  return kSubjects.at(static_cast<std::size_t>(read.kind));
}

std::string DescribeReads(const MirrorRead& read) {
  std::string text =
      "\n  from " + std::to_string(read.start.count()) + " to " + std::to_string(read.end.count());
  for (const SeenSpan& seen : read.reads) {
    text += "\n  " + std::string(seen.span.start) +
            (seen.span.is_range ? " to " + std::string(seen.span.end.value_or("the end")) : "") +
            ":";
    for (const auto& [key, row] : seen.rows) {
      text += " " + key.second + " = " + Printable(row.value, 20);
    }
  }
  return text + (read.count ? " counts " + std::to_string(*read.count) : "");
}

// The bounds of the time are too wide to show a key that expires between two reads.
bool LosesKey(const MirrorRead& read) {
  for (const SeenSpan& one : read.reads) {
    for (const auto& row : one.rows) {
      if (std::ranges::any_of(read.reads, [&row](const SeenSpan& other) {
            return SpanContains(other.span, row.first) && !other.rows.contains(row.first);
          })) {
        return true;
      }
    }
  }
  return false;
}

bool ExplainsCount(const PossibleRows& rows, const MirrorRead& read, const TimeBounds& time) {
  std::uint64_t least = 0;
  std::uint64_t most = 0;
  for (const auto& [key, versions] : rows) {
    if (SpanContains(read.reads.front().span, key)) {
      least +=
          std::ranges::none_of(versions, [&](PossibleRow row) { return row.AssumeGone(time); });
      most += std::ranges::any_of(versions, [&](PossibleRow row) { return row.AssumeLive(time); });
    }
  }
  return least <= read.count && read.count <= most;
}

bool ExplainsRows(const PossibleRows& rows, const SeenSpan& seen, const TimeBounds& time) {
  return std::ranges::all_of(seen.rows,
                             [&](const auto& row) {
                               return SpanContains(seen.span, row.first) &&
                                      rows.contains(row.first);
                             }) &&
         std::ranges::all_of(rows, [&](const auto& row) {
           return !SpanContains(seen.span, row.first) ||
                  !VersionsThatExplain(seen, row.first, row.second, time).empty();
         });
}

class ReadPlacer {
 public:
  explicit ReadPlacer(const MirrorHistory& history) : history_(history) {}

  void NoteReplayed(const TransactionRecord& record, const PossibleRows& rows) {
    const std::size_t before = states_.size() - 1;
    if (record.kind == TransactionRecord::Kind::kCommit && !record.mutations.empty()) {
      states_.back().replaced_by = record.end;
      states_.push_back({.revision = record.revision,
                         .rows = {rows.begin(), rows.lower_bound({kDefaultKeyspace + 1, ""})}});
    }
    if (record.kind != TransactionRecord::Kind::kStaleSnapshot) {
      calls_.push_back({record.start, record.end, before, states_.size() - 1});
    }
  }

  // Call it in the order in which the reads began. Returns what is wrong, or an empty text.
  std::string Place(const MirrorRead& read) {
    if (LosesKey(read)) {
      return "both has and lacks a key";
    }
    const Limits limits = LimitsOf(read);
    const std::size_t first = std::max({limits.of_lag, limits.of_writes, limits.of_reads});
    const std::optional<std::size_t> place = Find(read, first, limits.last, Leniency::kNone);
    if (!place) {
      return Diagnose(read, first, limits);
    }
    placed_.emplace_back(&read, *place);
    calls_.push_back({read.start, read.end, states_.size(), *place});
    return "";
  }

 private:
  struct State {
    std::uint64_t revision = 0;
    PossibleRows rows{};
    UnixTime replaced_by = kNoExpiry;
  };
  // `before` and `after` are the states that it has met and left.
  struct Call {
    UnixTime start;
    UnixTime end;
    std::size_t before;
    std::size_t after;
  };
  // The first three are the oldest states that each rule allows.
  struct Limits {
    std::size_t of_lag = 0;
    std::size_t of_writes = 0;
    std::size_t of_reads = 0;
    std::size_t last = 0;
  };
  enum class Leniency : std::uint8_t { kNone, kLateExpiry, kEarlyExpiry };

  Limits LimitsOf(const MirrorRead& read) const {
    const bool is_plain = read.kind == MirrorRead::Kind::kPlain;
    const UnixTime horizon = read.start - (is_plain ? history_.lags[read.handle] : UnixTime{0});
    Limits limits{.last = states_.size() - 1};
    for (const Call& call : calls_) {
      if (call.end < horizon) {
        limits.of_lag = std::max(limits.of_lag, call.after);
      } else if (call.start > read.end) {
        limits.last = std::min(limits.last, call.before);
      }
    }
    std::uint64_t written = 0;
    for (const OwnWrite& write : history_.writes) {
      if (write.handle == read.handle && write.ended != 0 && write.ended < read.began) {
        written = std::max(written, write.revision);
      }
    }
    limits.of_writes = static_cast<std::size_t>(
        std::ranges::lower_bound(states_, written, {}, &State::revision) - states_.begin());
    for (const auto& [earlier, place] : placed_) {
      if (earlier->handle == read.handle && earlier->ended < read.began) {
        limits.of_reads = std::max(limits.of_reads, place);
      }
    }
    return limits;
  }

  // A key that was renewed in time has never been absent, so a state's time ends with that state.
  static bool Explains(const State& state, const MirrorRead& read, Leniency leniency) {
    const TimeBounds time{
        read.is_punctual && leniency != Leniency::kLateExpiry ? read.start - kTimeTolerance
                                                              : UnixTime{0},
        leniency != Leniency::kEarlyExpiry ? std::min(read.end, state.replaced_by) + kTimeTolerance
                                           : kNoExpiry - UnixTime{1}};
    return read.count ? ExplainsCount(state.rows, read, time)
                      : std::ranges::all_of(read.reads, [&](const SeenSpan& seen) {
                          return ExplainsRows(state.rows, seen, time);
                        });
  }

  std::optional<std::size_t> Find(const MirrorRead& read, std::size_t first, std::size_t last,
                                  Leniency leniency) const {
    for (std::size_t place = first; place <= last; ++place) {
      if (Explains(states_[place], read, leniency)) {
        return place;
      }
    }
    return std::nullopt;
  }

  std::string Diagnose(const MirrorRead& read, std::size_t first, const Limits& limits) const {
    if (Find(read, first, limits.last, Leniency::kLateExpiry)) {
      return "has a key that has expired";
    }
    if (Find(read, first, limits.last, Leniency::kEarlyExpiry)) {
      return "lacks a key that has not expired";
    }
    for (std::size_t place = std::min(first, states_.size()); place-- > 0;) {
      if (Explains(states_[place], read, Leniency::kNone)) {
        return read.kind != MirrorRead::Kind::kPlain ? "is stale"
               : place < limits.of_lag               ? "is older than the lag"
               : place < limits.of_writes            ? "misses a write of its own handle"
                                                     : "goes back behind an earlier read";
      }
    }
    return "matches no state of whole commits";
  }

  const MirrorHistory& history_;
  std::vector<State> states_{1};
  std::vector<Call> calls_;
  std::vector<std::pair<const MirrorRead*, std::size_t>> placed_;
};

}  // namespace

std::string CheckWithMirrors(const TransactionHistory& transactions, const MirrorHistory& mirrors) {
  ReadPlacer placer(mirrors);
  if (std::string wrong =
          CheckTransactions(transactions, std::bind_front(&ReadPlacer::NoteReplayed, &placer));
      !wrong.empty()) {
    return wrong;
  }
  std::vector<const MirrorRead*> order;
  order.reserve(mirrors.reads.size());
  for (const MirrorRead& read : mirrors.reads) {
    order.push_back(&read);
  }
  std::ranges::sort(order, {}, &MirrorRead::began);
  for (const MirrorRead* read : order) {
    if (const std::string wrong = placer.Place(*read); !wrong.empty()) {
      return SubjectOf(*read) + " " + wrong + DescribeReads(*read);
    }
  }
  return "";
}

void AddStrictReads(const MirrorHistory& mirrors, TransactionHistory& transactions) {
  for (const MirrorRead& read : mirrors.reads) {
    if (read.kind != MirrorRead::Kind::kPlain) {
      transactions.records.push_back({.kind = TransactionRecord::Kind::kSnapshot,
                                      .start = read.start,
                                      .end = read.end,
                                      .reads = read.reads});
    }
  }
}

}  // namespace firn::simulation

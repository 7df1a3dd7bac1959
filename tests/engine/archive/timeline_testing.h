// SPDX-License-Identifier: Apache-2.0
//
// The states that a database has had, and what its wall clock showed meanwhile. It judges restores
// without reading the archive, so it shares no mistake with the code that does.
#pragma once

#include <algorithm>
#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "base/hash.h"
#include "engine/archive/archive_testing.h"

namespace firn::archive_testing {

inline std::string HashOf(const std::string& value) { return std::to_string(Hash64(value)); }

inline Content HashesOf(Content content) {
  for (auto& [key, value] : content) {
    value = HashOf(value);
  }
  return content;
}

class Timeline {
 public:
  struct State {
    std::uint64_t sequence = 0;
    Content hashes{};
    // If a crash has lost it: the states from which the database went on instead.
    std::vector<std::size_t> substitutes{};
  };
  // A millisecond without a write.
  struct Instant {
    ArchiveTime time{};
    std::size_t state = 0;
    bool follows_jump = false;  // The clock skipped the times since the previous instant.
    bool is_logged = false;     // It lies between two marks, with no jump or restart between them.
  };

  void AddState(std::uint64_t sequence, Content hashes) {
    states_.push_back({.sequence = sequence, .hashes = std::move(hashes)});
  }
  void AddInstant(ArchiveTime time, bool follows_jump) {
    instants_.push_back({time, newest(), follows_jump});
    if (follows_jump) {
      last_mark_.reset();
    }
  }
  // The archive has logged the current time.
  void AddMark() {
    for (auto index = last_mark_.value_or(instants_.size()); index < instants_.size(); ++index) {
      instants_[index].is_logged = true;
    }
    last_mark_ = instants_.size();
  }

  // Continues from the newest state with `sequence`. False if there is none from `oldest` on.
  bool Recover(std::uint64_t sequence, std::size_t oldest) {
    last_mark_.reset();
    for (std::size_t found = states_.size(); found-- > oldest;) {
      if (states_[found].sequence == sequence) {
        for (std::size_t lost = found + 1; lost < states_.size(); ++lost) {
          states_[lost].substitutes.push_back(found);
        }
        AddState(sequence, states_[found].hashes);
        return true;
      }
    }
    return false;
  }

  std::size_t newest() const { return states_.size() - 1; }
  const State& state(std::size_t index) const { return states_[index]; }
  const Content& hashes() const { return states_.back().hashes; }
  const std::vector<Instant>& instants() const { return instants_; }

  // The newest state with this content.
  std::optional<std::size_t> Find(const Content& hashes) const {
    for (std::size_t index = states_.size(); index-- > 0;) {
      if (states_[index].hashes == hashes) {
        return index;
      }
    }
    return std::nullopt;
  }

  // A sequence within a batch means the state before it.
  bool HadAtSequence(const Content& hashes, std::uint64_t sequence) const {
    for (std::size_t index = 0; index < states_.size(); ++index) {
      const std::uint64_t own = states_[index].sequence;
      const std::uint64_t next = states_[std::min(index + 1, newest())].sequence;
      if ((own == sequence || (own < sequence && sequence < next)) &&
          states_[index].hashes == hashes) {
        return true;
      }
    }
    return false;
  }

  // Whether the database had this content while its clock showed the instant's time. An archive
  // that ends before the instant may know that time only as one that the clock skipped.
  bool HadAtTimeOf(const Content& hashes, std::size_t instant, bool is_archived) const {
    const ArchiveTime time = instants_[instant].time;
    bool had = Matches(hashes, instants_[instant]);
    for (std::size_t next = 1; next < instants_.size() && !had; ++next) {
      const Instant& from = instants_[next - 1];
      const Instant& to = instants_[next];
      had = next != instant && next - 1 != instant && from.time <= time && time <= to.time &&
            !(to.follows_jump && is_archived) && (Matches(hashes, from) || Matches(hashes, to));
    }
    return had;
  }

  // Whether the clock has shown the newest instant's time before.
  bool IsTimeRepeated() const {
    const ArchiveTime time = instants_.back().time;
    for (std::size_t next = 1; next + 1 < instants_.size(); ++next) {
      const Instant& to = instants_[next];
      if (!to.follows_jump && instants_[next - 1].time - 1ms <= time && time <= to.time + 1ms) {
        return true;
      }
    }
    return false;
  }

  std::string Describe(const Content& hashes) const {
    const std::optional<std::size_t> found = Find(hashes);
    return found ? "the state at sequence " + std::to_string(states_[*found].sequence)
                 : "a state that never existed, with " + std::to_string(hashes.size()) + " keys";
  }

 private:
  bool Matches(const Content& hashes, const Instant& instant) const {
    const auto has = [&](std::size_t index) { return states_[index].hashes == hashes; };
    return has(instant.state) || std::ranges::any_of(states_[instant.state].substitutes, has);
  }

  std::vector<State> states_{State{}};
  std::vector<Instant> instants_;
  std::optional<std::size_t> last_mark_;  // The first instant after it.
};

}  // namespace firn::archive_testing

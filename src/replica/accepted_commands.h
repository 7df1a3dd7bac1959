// SPDX-License-Identifier: Apache-2.0
//
// The forwarded commands that a leader has accepted in one term, so that it runs none twice
// (I-R17). Its memory is bounded, but it always has room for a new command.
//
// Each run of a sender has a window with the latest numbers. A boot is random, so the leader cannot
// tell which of two runs is the later one, and goes by which it has heard last. The window of a
// silent run is retired: only its highest number remains. That still keeps its duplicates out, and
// lets it go on if it was merely idle. A run is forgotten once thousands of others have started
// since its last command. No duplicate lives that long: a sender repeats a command only until its
// timeout, and a connection ends with its run.
#pragma once

#include <compare>
#include <cstdint>
#include <list>
#include <set>

namespace firn {

// Identifies a forwarded command. Never reused.
struct ForwardId {
  std::uint64_t boot = 0;    // Identifies the sender's run.
  std::uint64_t number = 0;  // Increases within that run.

  friend auto operator<=>(const ForwardId&, const ForwardId&) = default;
};

class AcceptedCommands {
 public:
  enum class Verdict : std::uint8_t {
    kNew,
    kAccepted,
    kTooOld,  // It may have been accepted.
  };

  Verdict Classify(const ForwardId& id) const;
  // Requires a new command.
  void RecordAccepted(const ForwardId& id);

 private:
  struct Window {
    std::uint64_t boot = 0;
    std::uint64_t floor = 0;  // Lower numbers are too old.
    std::set<std::uint64_t> numbers{};
  };

  void RetireSilentRuns();

  std::list<Window> windows_;  // The most recently used first, so searches for live runs are short.
};

}  // namespace firn

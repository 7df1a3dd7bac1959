// SPDX-License-Identifier: Apache-2.0
// Records the etcd watch events from all nodes. Checks that each revision has the same events
// everywhere, and that they match the previous values and the acknowledged writes.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "etcd/event_reader.h"
#include "etcd/import.h"

namespace firn::simulation {

class DeliveredEvents {
 public:
  explicit DeliveredEvents(std::function<void(const std::string&)> violation)
      : violation_(std::move(violation)) {}

  struct Event {
    std::uint64_t revision = 0;
    bool is_delete = false;
    std::string key;
    std::string value;
    std::string previous;  // "-": there was none.
  };
  // Keys and values must be nonempty and contain no spaces.
  static std::string Encode(const etcd::Event& event);
  static Event Decode(const std::string& text);

  // Records all events of a revision. Returns true on its first delivery.
  bool Note(std::uint64_t revision, const std::vector<Event>& events);
  // Records that `puts` were acknowledged at `revision`.
  void NoteAcknowledged(std::uint64_t revision, std::map<std::string, std::string> puts) {
    acknowledged_[revision] = std::move(puts);
  }
  // Records a compaction request. History before `revision` may then be unavailable.
  void NoteCompaction(std::uint64_t revision) { compactions_.insert(revision); }
  std::uint64_t compacted() const { return compactions_.empty() ? 0 : *compactions_.rbegin(); }

  // Call once the cluster has converged.
  void Check() const {
    CheckPrevious();
    CheckAcknowledged();
  }

 private:
  using Revision = std::map<std::string, Event>;  // By key.

  void CheckPrevious() const;
  void CheckAcknowledged() const;

  const std::function<void(const std::string&)> violation_;
  std::map<std::uint64_t, Revision> delivered_;
  std::map<std::uint64_t, std::map<std::string, std::string>> acknowledged_;
  std::set<std::uint64_t> compactions_;
};

}  // namespace firn::simulation

// SPDX-License-Identifier: Apache-2.0
//
// What watchers of all keys of etcd's API were told, at whichever node: each revision has the same
// events everywhere, they follow from those before it, and they are what was acknowledged.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <vector>

#include "etcd/watcher.h"

namespace firn::simulation {

class ToldEvents {
 public:
  explicit ToldEvents(std::function<void(const std::string&)> violation)
      : violation_(std::move(violation)) {}

  struct Event {
    std::uint64_t revision = 0;
    bool is_delete = false;
    std::string key;
    std::string value;
    std::string previous;  // "-": there was none.
  };
  // No key and no value has blanks, or is empty.
  static std::string Encode(const etcd::Event& event);
  static Event Decode(const std::string& text);

  // All events of a revision. Whether nobody was told of it before.
  bool Note(std::uint64_t revision, const std::vector<Event>& events);
  // A client was told that its puts, of these keys and values, have made the revision.
  void NoteAcknowledged(std::uint64_t revision, std::map<std::string, std::string> puts) {
    acknowledged_[revision] = std::move(puts);
  }
  // It was asked for: what was there before the revision may be unknown from then on.
  void NoteCompaction(std::uint64_t revision) { compactions_.insert(revision); }
  std::uint64_t compacted() const { return compactions_.empty() ? 0 : *compactions_.rbegin(); }

  // Once all has come to rest.
  void Check() const {
    CheckPrevious();
    CheckAcknowledged();
  }

 private:
  using Revision = std::map<std::string, Event>;  // By key.

  void CheckPrevious() const;
  void CheckAcknowledged() const;

  const std::function<void(const std::string&)> violation_;
  std::map<std::uint64_t, Revision> told_;
  std::map<std::uint64_t, std::map<std::string, std::string>> acknowledged_;
  std::set<std::uint64_t> compactions_;
};

}  // namespace firn::simulation

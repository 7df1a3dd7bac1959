// SPDX-License-Identifier: Apache-2.0
//
// Gives watchers the events of some revisions, as the rows of the store tell them: the row of a
// revision names the keys that it changed, and the keys are read as they were then. So what has
// just happened and what happened long ago are told in the same way, and applying a write costs
// nothing for it. One thread.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "etcd/range.h"
#include "etcd/row_reader.h"
#include "etcd/store.h"
#include "etcd/watcher_index.h"
#include "firn/result.h"

namespace firn::etcd {

// A key as it was after a revision; its views hold while it is encoded.
struct EventKey {
  std::string_view key;
  KeyRow row{};
  std::string_view value{};
};
struct Event {
  bool is_delete = false;  // Then only the key and the revision that deleted it count.
  EventKey key;
  std::optional<EventKey> previous{};  // Before the revision.
};
using EncodeEvent = std::function<std::string(const Event&)>;

// A store as it is now, with its past.
struct WatchedStore {
  std::shared_ptr<const History> history;
  StoreState state;
};

class EventReader {
 public:
  // Both outlive it.
  EventReader(const EncodeEvent& encode, const WatcherIndex& watchers)
      : encode_(encode), watchers_(watchers) {}

  struct Revisions {
    std::uint64_t first = 0;
    std::uint64_t last = 0;
  };
  // Gathers in each watcher what is new to it of these revisions, which the store has reached.
  // `touched` are the watchers that have gathered something. Returns the revision that it came to:
  // less than the last if the next is no longer kept, or if enough was gathered.
  Result<std::uint64_t> Gather(const WatchedStore& store, const Revisions& revisions,
                               std::vector<Watcher*>& touched);

 private:
  struct Moments {
    std::uint64_t before = 0;  // Of the revision before; 0: it is not known.
    std::uint64_t of = 0;
  };
  // An event, encoded for whoever has asked for it first.
  struct Encoded {
    SharedEvent plain;
    SharedEvent with_previous;
  };

  Result<void> GatherChange(const Change& change, std::uint64_t revision, const Moments& sequences);
  Result<SharedEvent> Encode(const Change& change, std::uint64_t revision, const Moments& sequences,
                             bool with_previous);

  const EncodeEvent& encode_;
  const WatcherIndex& watchers_;
  const WatchedStore* store_ = nullptr;
  std::unique_ptr<RowReader> rows_;  // Of the store as it is now.
  std::vector<Watcher*>* touched_ = nullptr;
  std::size_t bytes_ = 0;
};

}  // namespace firn::etcd

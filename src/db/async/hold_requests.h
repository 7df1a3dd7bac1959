// SPDX-License-Identifier: Apache-2.0
//
// Limits the requests for holds that a loop has waiting, in a directory or at a cluster. A loop may
// have thousands. At a cluster they would time out, and use up the streams of the connection, which
// the holder needs for its commit. In a directory, each would need a thread.
//
// Requests that start with the same key certainly overlap, so they take turns here. Comparing whole
// key sets would find more overlaps, but would take quadratic time.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <memory>
#include <string>

#include "base/task.h"
#include "db/async/turns.h"
#include "db/write/key_set.h"

namespace firn::async {

class HoldRequests {
  struct OfDatabase;

 public:
  static constexpr std::size_t kRequestsMax = 128;  // For each database.

  // One request. Destroy it once it is granted or has failed.
  class Place {
   public:
    Place(std::shared_ptr<HoldRequests> queue, const void* database, const KeySet& keys);
    ~Place();
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;

    Task<void> AwaitTurn();
    // The cluster has not answered. The requests that wait then leave at once, because each would
    // otherwise wait for the timeouts of all before it.
    void NoteOutage() { ++own_.outages; }

   private:
    const std::shared_ptr<HoldRequests> queue_;
    const void* const database_;
    OfDatabase& own_;
    const std::string key_;
    Turns::Turn key_turn_;
    Turns::Turn any_turn_;
  };

 private:
  struct Line {
    std::shared_ptr<Turns> turns = std::make_shared<Turns>();
    std::size_t places = 0;
  };

  struct OfDatabase {
    std::map<std::string, Line> lines;
    std::shared_ptr<Turns> all = std::make_shared<Turns>(kRequestsMax);
    std::uint64_t outages = 0;
  };

  std::map<const void*, OfDatabase> databases_;
};

}  // namespace firn::async

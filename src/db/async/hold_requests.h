// SPDX-License-Identifier: Apache-2.0
//
// Lets only one of a loop's requests for overlapping keys wait at a cluster, behind their holder.
// A loop may have thousands. At the cluster they would time out, and use up the streams of the
// connection, which the holder needs for its commit.
#pragma once

#include <list>
#include <memory>

#include "base/task.h"
#include "db/async/turns.h"
#include "db/write/key_set.h"

namespace firn::async {

class HoldRequests : public std::enable_shared_from_this<HoldRequests> {
 public:
  // One request. Destroy it once its read has ended.
  class Place {
   public:
    Place(std::shared_ptr<HoldRequests> queue, const void* database, KeySet keys);
    ~Place() { queue_->places_.erase(position_); }
    Place(const Place&) = delete;
    Place& operator=(const Place&) = delete;

    // Waits for the earlier requests that share a key.
    Task<void> AwaitTurn();
    // The cluster has not answered. The requests behind this one then leave at once, because each
    // would otherwise wait for the timeouts of all before it.
    void NoteOutage() { end_->is_outage = true; }

   private:
    struct End {
      std::shared_ptr<Turns> turns = std::make_shared<Turns>();
      bool is_outage = false;
    };

    const Place* FindEarlier() const;

    const std::shared_ptr<HoldRequests> queue_;
    const void* const database_;
    const KeySet keys_;
    const std::list<Place*>::iterator position_;
    const std::shared_ptr<End> end_ = std::make_shared<End>();
    Turns::Turn own_turn_;  // Later requests wait for it.
  };

 private:
  std::list<Place*> places_;  // In order of arrival.
};

}  // namespace firn::async

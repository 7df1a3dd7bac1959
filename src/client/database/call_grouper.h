// SPDX-License-Identifier: Apache-2.0
//
// Lets concurrent gets, or concurrent writes, share one request
// (docs/internals/client-transport.md, "Groups"). Thread-safe.
//
// A group's first caller sends the request and does the transport's I/O. The others sleep once, and
// one system call wakes them all. The group owns its request, so any caller can leave early.
#pragma once

#include <atomic>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>

#include "base/fork.h"
#include "base/mutex.h"
#include "client/calls/transport.h"
#include "client/calls/unknown_writes.h"
#include "client/database/group_ticket.h"
#include "client/database/responses.h"

namespace firn::client {

struct GroupReply {
  // If this is unset, nothing was written, and each caller must send its own request.
  std::optional<Result<void>> outcome{};
  remote::ResponseBuffer buffer{};
  ReadParts read{};            // For gets.
  std::uint64_t revision = 0;  // For writes.
};

class CallGrouper {
  struct Group;

 public:
  using Time = std::chrono::nanoseconds;
  using Done = std::function<void(GroupReply)>;

  // So few callers would lose more by waiting than they gain by sharing.
  static constexpr std::size_t kUngroupedCallersMax = 8;
  static constexpr std::size_t kGroupCallersMax = 256;
  static constexpr std::size_t kGroupBytesMax = 64 << 10;  // The last caller may exceed it.
  static constexpr std::chrono::microseconds kDelayMax{500};
  // After this time, a group of gets finds out whether one of its keys is delaying it.
  static constexpr std::chrono::milliseconds kSlowTime = kInterruptCheckInterval;
  // A shorter timeout would leave a caller too little time after a split.
  static constexpr std::chrono::seconds kTimeoutMin{1};
  // After a split or a slow call, no group forms for this long, because it would be split too.
  static constexpr std::chrono::milliseconds kPauseTime{100};

  struct Setup {
    const Dependencies& dependencies;
    InterruptCheck is_interrupted = nullptr;
    bool is_write = false;
    UnknownWrites& unknown_writes;  // Gets the write of a caller that leaves.
    // Starts the request for the callers' concatenated parts. A probe has no parts and no ticket.
    std::function<void(std::string parts, std::shared_ptr<GroupTicket>, Done)> start;
  };
  // All requests must end before the grouper is destroyed.
  explicit CallGrouper(Setup setup) : setup_(std::move(setup)) {}

  // Spans one call, also while that sends its own request.
  class Caller {
   public:
    // Does not block. If the caller joins a group, `append_part` runs under the grouper's lock.
    Caller(CallGrouper& grouper, const std::function<void(std::string&)>& append_part);
    ~Caller();
    Caller(const Caller&) = delete;
    Caller& operator=(const Caller&) = delete;

    // Must be called once. Returns null if the caller must send its own request.
    Result<const GroupReply*> Await();
    std::size_t index() const { return index_; }  // Its position in the group.
    std::size_t group_size() const;               // Requires a reply.
    Time time_spent() const { return began_at_ ? grouper_.Now() - *began_at_ : Time(0); }

   private:
    // These two return false after an interrupt.
    bool SendGroup();
    bool SleepUntilReply() const;
    bool IsDelayedByKey();
    Error Leave();

    CallGrouper& grouper_;
    std::shared_ptr<Group> group_;
    std::size_t index_ = 0;
    std::optional<Time> began_at_;  // Unset among few callers.
  };

  void Pause() { paused_until_ = Now() + kPauseTime; }

 private:
  Time Now() const { return setup_.dependencies.clock->Now(); }
  bool IsInterrupted() const;
  bool IsLargeEnough(std::size_t size) const;
  void SealWhenDue(Group& group, Time latest) FIRN_EXCLUDES(mutex_);
  void Seal(const Group& group) FIRN_REQUIRES(mutex_);
  // Only the first reply counts.
  void Settle(Group& group, GroupReply reply);
  void OnCallerLeft() FIRN_EXCLUDES(mutex_);

  const Setup setup_;
  const ProcessMark mark_;
  std::atomic<std::size_t> callers_{0};
  std::atomic<Time> paused_until_{Time::min()};
  std::atomic<std::size_t> open_size_{0};  // Changes under the mutex.
  Mutex mutex_;
  std::shared_ptr<Group> open_ FIRN_GUARDED_BY(mutex_);  // Never one that was sent.
};

}  // namespace firn::client

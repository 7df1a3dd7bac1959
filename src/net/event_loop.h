// SPDX-License-Identifier: Apache-2.0
//
// A protocol-independent event loop on a lane of its own. Each round it reads from ready sockets,
// runs posted tasks, and flushes each touched connection once. Nothing may block in it.
// Rounds run in a DeferralScope, whose work waits briefly while further rounds add to it.
//
// Post, PostAndWait and the mailbox are thread-safe. Use everything else on the loop's thread.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <string_view>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/deferral_scope.h"
#include "env/owned_lane.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"

namespace firn::net {

// A loop's task queue. It may outlive the loop; tasks posted after that are dropped.
class LoopMailbox final : public DeferredWork, public std::enable_shared_from_this<LoopMailbox> {
 public:
  explicit LoopMailbox(posix::Descriptor wake) : wake_(std::move(wake)) {}

  // Within a DeferralScope, wakes the loop at the end of that scope.
  void Post(std::function<void()> task) FIRN_EXCLUDES(mutex_);
  // Runs the tasks posted so far. Returns whether there were any.
  bool RunTasks() FIRN_EXCLUDES(mutex_);
  bool IsLoopThread() const;

 private:
  friend class EventLoop;

  // Whether the loop may sleep. If so, the next task wakes it.
  bool PrepareSleep() FIRN_EXCLUDES(mutex_);
  void NoteAwake() FIRN_EXCLUDES(mutex_);
  void RunDeferred() override FIRN_EXCLUDES(mutex_);
  void Close() FIRN_EXCLUDES(mutex_);

  const posix::Descriptor wake_;  // An eventfd, written only while the loop sleeps.
  Mutex mutex_;
  std::vector<std::function<void()>> tasks_ FIRN_GUARDED_BY(mutex_);
  std::vector<std::function<void()>> running_;  // Only the loop uses it.
  bool is_asleep_ FIRN_GUARDED_BY(mutex_) = false;
  bool is_closed_ FIRN_GUARDED_BY(mutex_) = false;
};

class EventLoop {
 public:
  static constexpr std::chrono::nanoseconds kNever = std::chrono::nanoseconds::max();

  class Connection {
   public:
    Connection() = default;
    virtual ~Connection() = default;
    Connection(const Connection&) = delete;
    Connection& operator=(const Connection&) = delete;

    virtual int descriptor() const = 0;
    // `events` is an epoll(7) mask.
    virtual void OnReady(std::uint32_t events) = 0;
    virtual void OnDeadline() = 0;
    // Writes output at the end of each round that touched the connection. Returning false destroys
    // the connection.
    virtual bool Flush() = 0;

   private:
    friend class EventLoop;
    std::uint32_t watched_ = 0;
    std::chrono::nanoseconds deadline_ = kNever;
    bool is_touched_ = false;
  };

  // The arguments must outlive the loop. Fails with kIo if descriptors run out.
  static Result<std::unique_ptr<EventLoop>> Start(std::string_view name, Scheduler& scheduler,
                                                  const Clock& clock);
  ~EventLoop();  // Destroys the connections that are left.
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  void Post(std::function<void()> task) { mailbox_->Post(std::move(task)); }
  // Blocks until the task has run. Do not call on the loop's thread.
  void PostAndWait(const std::function<void()>& task);
  const std::shared_ptr<LoopMailbox>& mailbox() const { return mailbox_; }
  Scheduler& scheduler() const { return scheduler_; }

  // Watches for `events` and touches the connection. If the kernel is out of memory, destroys the
  // connection and returns false.
  bool Add(std::unique_ptr<Connection> connection, std::uint32_t events);
  // Replaces the event mask. Errors and hang-ups are always reported.
  void Watch(Connection& connection, std::uint32_t events);
  // Call before passing the socket to another owner.
  void StopWatching(Connection& connection);
  // A deadline fires once. kNever clears it.
  void SetDeadline(Connection& connection, std::chrono::nanoseconds at);
  void Touch(Connection& connection);

  // When this round began.
  std::chrono::nanoseconds now() const { return now_; }
  // A shared read buffer, valid only until the caller returns.
  std::span<char> buffer() { return buffer_; }

 private:
  EventLoop(std::string_view name, Scheduler& scheduler, const Clock& clock,
            posix::Descriptor epoll, std::shared_ptr<LoopMailbox> mailbox);
  void Run();
  void RunRound(bool may_sleep);
  int SleepMs() const;
  void FireDeadlines();
  void FlushTouched();

  Scheduler& scheduler_;
  const Clock& clock_;
  const posix::Descriptor epoll_;
  const std::shared_ptr<LoopMailbox> mailbox_;
  std::unordered_map<Connection*, std::unique_ptr<Connection>> connections_;
  std::set<std::pair<std::chrono::nanoseconds, Connection*>> deadlines_;
  std::vector<Connection*> touched_;
  std::chrono::nanoseconds now_;
  std::array<char, std::size_t{64} << 10> buffer_;
  bool is_ending_ = false;
  OwnedLane lane_;  // Last: its only task, Run, uses the rest.
};

}  // namespace firn::net

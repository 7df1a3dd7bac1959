// SPDX-License-Identifier: Apache-2.0
//
// A thread that owns connections and does all their work. Each round it reads from the sockets that
// are ready, runs the tasks that other threads have posted, and then lets every connection that
// something happened to write once. Nothing may block in it. It knows no protocol.
//
// Post, PostAndWait and the mailbox are thread-safe; all else belongs to the loop's thread.
#pragma once

#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <set>
#include <span>
#include <string>
#include <unordered_map>
#include <utility>
#include <vector>

#include "base/clock.h"
#include "base/mutex.h"
#include "env/posix_descriptor.h"
#include "firn/result.h"
#include "rpc/support/worker_pool.h"

namespace firn::server {

// Takes tasks for a loop, and outlives it: what is posted after the loop has ended is dropped.
class LoopMailbox {
 public:
  explicit LoopMailbox(posix::Descriptor wake) : wake_(std::move(wake)) {}

  void Post(std::function<void()> task) FIRN_EXCLUDES(mutex_);
  // Runs the tasks posted so far. Returns whether there were any.
  bool RunTasks() FIRN_EXCLUDES(mutex_);
  bool IsLoopThread() const;

 private:
  friend class EventLoop;

  // Whether the loop may sleep. If so, the next task wakes it.
  bool PrepareSleep() FIRN_EXCLUDES(mutex_);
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
    // `events` as epoll(7) has them.
    virtual void OnReady(std::uint32_t events) = 0;
    virtual void OnDeadline() = 0;
    // Ends each round in which the connection was touched: the place to write. False: it is over,
    // and is destroyed.
    virtual bool Flush() = 0;

   private:
    friend class EventLoop;
    std::uint32_t watched_ = 0;
    std::chrono::nanoseconds deadline_ = kNever;
    bool is_touched_ = false;
  };

  // `clock` outlives the loop. kIo when the system has no descriptor for it.
  static Result<std::unique_ptr<EventLoop>> Start(const std::string& name, const Clock& clock);
  ~EventLoop();  // Destroys the connections that are left.
  EventLoop(const EventLoop&) = delete;
  EventLoop& operator=(const EventLoop&) = delete;

  void Post(std::function<void()> task) { mailbox_->Post(std::move(task)); }
  // Returns when the task has run. Not from the loop's own thread.
  void PostAndWait(const std::function<void()>& task);
  const std::shared_ptr<LoopMailbox>& mailbox() const { return mailbox_; }

  // Watches for `events`, and touches the connection. False: the system has no memory for it, and
  // it is gone.
  bool Add(std::unique_ptr<Connection> connection, std::uint32_t events);
  // What to be told of from now on. Errors and hang-ups are always told.
  void Watch(Connection& connection, std::uint32_t events);
  // Before the socket goes to somebody else.
  void StopWatching(Connection& connection);
  // kNever: none. One that passes is forgotten.
  void SetDeadline(Connection& connection, std::chrono::nanoseconds at);
  void Touch(Connection& connection);

  // When this round began.
  std::chrono::nanoseconds now() const { return now_; }
  // To read into; nobody's once the caller has returned.
  std::span<char> buffer() { return buffer_; }

 private:
  EventLoop(const std::string& name, const Clock& clock, posix::Descriptor epoll,
            std::shared_ptr<LoopMailbox> mailbox);
  void Run();
  int SleepMs() const;
  void PassDeadlines();
  void FlushTouched();

  const Clock& clock_;
  const posix::Descriptor epoll_;
  const std::shared_ptr<LoopMailbox> mailbox_;
  std::unordered_map<Connection*, std::unique_ptr<Connection>> connections_;
  std::set<std::pair<std::chrono::nanoseconds, Connection*>> deadlines_;
  std::vector<Connection*> touched_;
  std::chrono::nanoseconds now_;
  std::array<char, std::size_t{64} << 10> buffer_;
  bool is_ending_ = false;
  std::unique_ptr<WorkerPool> thread_;
};

}  // namespace firn::server

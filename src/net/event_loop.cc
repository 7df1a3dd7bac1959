// SPDX-License-Identifier: Apache-2.0
#include "net/event_loop.h"

#include <sys/epoll.h>
#include <sys/eventfd.h>

#include <algorithm>
#include <cerrno>
#include <csignal>

#include "base/striped_counters.h"

namespace firn::net {
namespace {

constexpr std::size_t kEventsMax = 256;  // Per round.
constexpr std::chrono::milliseconds kSleepMax{60'000};
// How long deferred work may wait while more keeps arriving.
constexpr std::chrono::microseconds kGatherTimeMax{500};

thread_local const LoopMailbox* mailbox_of_thread = nullptr;

// OpenSSL writes without MSG_NOSIGNAL.
void BlockSigpipe() {
  sigset_t signals;
  ::sigemptyset(&signals);
  ::sigaddset(&signals, SIGPIPE);
  ::pthread_sigmask(SIG_BLOCK, &signals, nullptr);
}

}  // namespace

void LoopMailbox::Post(std::function<void()> task) {
  bool wakes = false;
  {
    MutexLock lock(mutex_);
    if (is_closed_) {
      return;
    }
    tasks_.push_back(std::move(task));
    wakes = is_asleep_;
  }
  if (wakes && !DeferralScope::Defer(*this)) {
    RunDeferred();
  }
}

void LoopMailbox::RunDeferred() {
  if (const MutexLock lock(mutex_); tasks_.empty() || !std::exchange(is_asleep_, false)) {
    return;
  }
  static_cast<void>(::eventfd_write(wake_.get(), 1));
}

void LoopMailbox::NoteAwake() {
  MutexLock lock(mutex_);
  is_asleep_ = false;
}

bool LoopMailbox::PrepareSleep() {
  MutexLock lock(mutex_);
  is_asleep_ = tasks_.empty();
  return is_asleep_;
}

bool LoopMailbox::RunTasks() {
  {
    MutexLock lock(mutex_);
    running_.swap(tasks_);
  }
  for (std::function<void()>& task : running_) {
    std::exchange(task, nullptr)();
  }
  const bool has_run = !running_.empty();
  running_.clear();
  return has_run;
}

bool LoopMailbox::IsLoopThread() const { return mailbox_of_thread == this; }

void LoopMailbox::Close() {
  std::vector<std::function<void()>> dropped;  // Destroyed unlocked: destructors may post.
  MutexLock lock(mutex_);
  is_closed_ = true;
  std::swap(dropped, tasks_);
}

Result<std::unique_ptr<EventLoop>> EventLoop::Start(std::string_view name, Scheduler& scheduler,
                                                    const Clock& clock) {
  posix::Descriptor epoll(::epoll_create1(EPOLL_CLOEXEC));
  posix::Descriptor wake(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
  // Each write is an edge, so the counter is never read.
  epoll_event event{.events = EPOLLIN | EPOLLET, .data = {.ptr = nullptr}};
  if (!epoll.valid() || !wake.valid() ||
      ::epoll_ctl(epoll.get(), EPOLL_CTL_ADD, wake.get(), &event) != 0) {
    return posix::SystemError("create an event loop for", "connections", errno);
  }
  std::unique_ptr<EventLoop> loop(new EventLoop(name, scheduler, clock, std::move(epoll),
                                                std::make_shared<LoopMailbox>(std::move(wake))));
  loop->lane_.Submit([&started = *loop] { started.Run(); });
  return loop;
}

EventLoop::EventLoop(std::string_view name, Scheduler& scheduler, const Clock& clock,
                     posix::Descriptor epoll, std::shared_ptr<LoopMailbox> mailbox)
    : scheduler_(scheduler),
      clock_(clock),
      epoll_(std::move(epoll)),
      mailbox_(std::move(mailbox)),
      now_(clock.Now()),
      lane_(scheduler, {.name = name}) {}

EventLoop::~EventLoop() {
  Post([this] { is_ending_ = true; });
  mailbox_->RunDeferred();
}

void EventLoop::PostAndWait(const std::function<void()>& task) {
  Mutex mutex;
  ConditionVariable changed;
  bool is_done = false;
  Post([&] {
    task();
    MutexLock lock(mutex);
    is_done = true;
    changed.NotifyAll();
  });
  mailbox_->RunDeferred();
  MutexLock lock(mutex);
  while (!is_done) {
    changed.Wait(mutex);
  }
}

bool EventLoop::Add(std::unique_ptr<Connection> connection, std::uint32_t events) {
  Connection& added = *connection;
  epoll_event event{.events = events, .data = {.ptr = &added}};
  if (::epoll_ctl(epoll_.get(), EPOLL_CTL_ADD, added.descriptor(), &event) != 0) {
    return false;
  }
  added.watched_ = events;
  connections_.emplace(&added, std::move(connection));
  Touch(added);
  return true;
}

void EventLoop::Watch(Connection& connection, std::uint32_t events) {
  if (connection.watched_ != events) {
    connection.watched_ = events;
    epoll_event event{.events = events, .data = {.ptr = &connection}};
    ::epoll_ctl(epoll_.get(), EPOLL_CTL_MOD, connection.descriptor(), &event);
  }
}

void EventLoop::StopWatching(Connection& connection) {
  ::epoll_ctl(epoll_.get(), EPOLL_CTL_DEL, connection.descriptor(), nullptr);
}

void EventLoop::SetDeadline(Connection& connection, std::chrono::nanoseconds at) {
  if (connection.deadline_ == at) {
    return;
  }
  deadlines_.erase({connection.deadline_, &connection});
  connection.deadline_ = at;
  if (at != kNever) {
    deadlines_.emplace(at, &connection);
  }
}

void EventLoop::Touch(Connection& connection) {
  if (!std::exchange(connection.is_touched_, true)) {
    touched_.push_back(&connection);
  }
}

int EventLoop::SleepMs() const {
  if (deadlines_.empty()) {
    return -1;
  }
  const std::chrono::nanoseconds rest = deadlines_.begin()->first - clock_.Now();
  const auto rounded = std::chrono::ceil<std::chrono::milliseconds>(rest);
  return static_cast<int>(
      std::clamp(rounded, std::chrono::milliseconds::zero(), kSleepMax).count());
}

void EventLoop::Run() {
  mailbox_of_thread = mailbox_.get();
  BlockSigpipe();
  internal::ThreadStripe();  // Claims one before the workers have taken them all.
  DeferralScope scope;
  while (!is_ending_) {
    RunRound(true);
    const std::chrono::nanoseconds limit = now_ + kGatherTimeMax;
    for (std::size_t seen = 0; seen < scope.requests() && clock_.Now() < limit && !is_ending_;) {
      seen = scope.requests();
      RunRound(false);
    }
    do {  // Each may cause more of the other.
      scope.RunWork();
      FlushTouched();
    } while (scope.requests() > 0);
  }
  mailbox_->Close();
  connections_.clear();
}

void EventLoop::RunRound(bool may_sleep) {
  std::array<epoll_event, kEventsMax> events;
  const int count = ::epoll_wait(epoll_.get(), events.data(), static_cast<int>(events.size()),
                                 may_sleep && mailbox_->PrepareSleep() ? SleepMs() : 0);
  mailbox_->NoteAwake();
  now_ = clock_.Now();
  for (int i = 0; i < count; ++i) {
    const epoll_event& event = events[static_cast<std::size_t>(i)];
    if (auto* connection = static_cast<Connection*>(event.data.ptr)) {
      connection->OnReady(event.events);
      Touch(*connection);
    }
  }
  mailbox_->RunTasks();
  FireDeadlines();
  FlushTouched();
}

void EventLoop::FireDeadlines() {
  while (!deadlines_.empty() && deadlines_.begin()->first <= now_) {
    Connection& late = *deadlines_.begin()->second;
    SetDeadline(late, kNever);
    late.OnDeadline();
    Touch(late);
  }
}

// Connections are destroyed only here, so pointers to them stay valid throughout a round.
void EventLoop::FlushTouched() {
  for (std::size_t i = 0; i < touched_.size(); ++i) {  // A flush may touch others.
    Connection& connection = *touched_[i];
    const bool stays_open = connection.Flush();
    connection.is_touched_ = false;
    if (!stays_open) {
      SetDeadline(connection, kNever);
      StopWatching(connection);
      connections_.erase(&connection);
    }
  }
  touched_.clear();
}

}  // namespace firn::net

// SPDX-License-Identifier: Apache-2.0
#include "client/http2/poller.h"

#include <fcntl.h>
#include <unistd.h>

#include <algorithm>
#include <array>
#include <cerrno>
#include <climits>
#include <utility>

#include "env/descriptor_table.h"
#include "env/file_calls.h"

namespace firn::client::http2 {

namespace {

// While the process has no descriptors for the pipe, the poller checks for work this often.
constexpr std::chrono::milliseconds kIntervalWithoutPipe{5};

int PollTimeout(Instant now, Instant deadline) {
  if (deadline == kNever) {
    return -1;
  }
  const auto left = std::chrono::ceil<std::chrono::milliseconds>(deadline - now);
  return static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, INT_MAX));
}

// Returns true if a signal ended the wait. poll(2) fails if it gets more entries than
// RLIMIT_NOFILE, or lacks memory. Open descriptors still work then, and none of them blocks, so all
// are reported as ready after a pause.
bool PollOrPause(std::vector<pollfd>& watched, int timeout_ms) {
  constexpr int kPauseMs = 2;
  if (::poll(watched.data(), static_cast<nfds_t>(watched.size()), timeout_ms) >= 0) {
    return false;
  }
  if (errno == EINTR) {
    return true;
  }
  for (pollfd& each : watched) {
    each.revents = each.fd < 0 ? short{0} : each.events;
  }
  return ::poll(nullptr, 0, timeout_ms == 0 ? 0 : kPauseMs) < 0 && errno == EINTR;
}

}  // namespace

void Poller::Reset() {
  watched_.clear();
  deadline_ = kNever;
  state_ = State::kAwake;
}

void Poller::OpenPipe() {
  std::array<int, 2> ends{};
  if (posix::OpenPipe(ends) != 0) {
    return;
  }
  posix::Descriptor read_end(posix::OpenInTable([&] { return ends[0]; }));
  posix::Descriptor write_end(posix::OpenInTable([&] { return ends[1]; }));
  if (read_end.valid() && write_end.valid() && ::fcntl(read_end.get(), F_SETFL, O_NONBLOCK) == 0) {
    read_end_ = std::move(read_end);
    write_end_ = std::move(write_end);
  }
}

bool Poller::Wait(Instant now) {
  if (!read_end_.valid()) {
    OpenPipe();
  }
  if (!read_end_.valid()) {
    WakeAt(now + kIntervalWithoutPipe);
  } else if (deadline_ > now && state_.exchange(State::kAsleep) == State::kWoken) {
    WakeAt(now);
  }
  Watch(read_end_.get(), POLLIN);
  const bool is_signalled = PollOrPause(watched_, PollTimeout(now, deadline_));
  state_ = State::kAwake;
  if (watched_.back().revents != 0) {
    std::array<char, 64> bytes{};
    posix::RetryOnEintr([&] { return ::read(read_end_.get(), bytes.data(), bytes.size()); });
  }
  return is_signalled;
}

short Poller::EventsOf(int socket) const {
  const auto found = std::ranges::find(watched_, socket, &pollfd::fd);
  return found == watched_.end() ? short{0} : found->revents;
}

// Each Wait causes at most one write, so the pipe never fills.
void Poller::Wake() {
  if (state_.exchange(State::kWoken) == State::kAsleep) {
    posix::RetryOnEintr([this] { return ::write(write_end_.get(), "", 1); });
  }
}

}  // namespace firn::client::http2

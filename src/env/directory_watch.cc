// SPDX-License-Identifier: Apache-2.0
#include "env/directory_watch.h"

#include <poll.h>
#include <unistd.h>

#include <cstdint>
#include <utility>

#include "base/platform.h"
#include "env/descriptor_table.h"

#if FIRN_LINUX_CALLS
#include <sys/eventfd.h>
#include <sys/inotify.h>
#endif

namespace firn {

bool DirectoryWatch::Await(std::chrono::milliseconds timeout) const {
  pollfd awaited[] = {{.fd = events_.get(), .events = POLLIN, .revents = 0},
                      {.fd = interrupt_.get(), .events = POLLIN, .revents = 0}};
  return ::poll(awaited, 2, static_cast<int>(timeout.count())) != 0;
}

#if FIRN_LINUX_CALLS

DirectoryWatch::DirectoryWatch(std::string directory)
    : directory_(std::move(directory)),
      events_(posix::OpenInTable([] { return ::inotify_init1(IN_NONBLOCK | IN_CLOEXEC); })),
      interrupt_(posix::OpenInTable([] { return ::eventfd(0, EFD_NONBLOCK | EFD_CLOEXEC); })) {}

std::shared_ptr<DirectoryWatch> DirectoryWatch::Create(std::string directory) {
  std::shared_ptr<DirectoryWatch> watch(new DirectoryWatch(std::move(directory)));
  return watch->events_.valid() && watch->interrupt_.valid() ? watch : nullptr;
}

bool DirectoryWatch::Arm() {
  constexpr std::uint32_t kChanges = IN_MODIFY | IN_CREATE | IN_DELETE | IN_MOVE | IN_MOVE_SELF;
  char events[1024];
  while (::read(events_.get(), events, sizeof events) > 0) {
  }
  return ::inotify_add_watch(events_.get(), directory_.c_str(), kChanges | IN_ONESHOT) >= 0;
}

void DirectoryWatch::Interrupt() { ::eventfd_write(interrupt_.get(), 1); }

#else

// kqueue(2) reports writes only to the files that it has open, not to all of a directory.
std::shared_ptr<DirectoryWatch> DirectoryWatch::Create(std::string /*directory*/) {
  return nullptr;
}
bool DirectoryWatch::Arm() { return false; }
void DirectoryWatch::Interrupt() {}

#endif

}  // namespace firn

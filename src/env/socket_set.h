// SPDX-License-Identifier: Apache-2.0
//
// One descriptor for an event loop. It is readable while a pipe is, or while a watched socket is
// ready. Only Watch is thread-safe.
#pragma once

#include <memory>
#include <unordered_map>
#include <utility>

#include "base/mutex.h"
#include "base/socket_watcher.h"
#include "env/posix_descriptor.h"

namespace firn::posix {

class SocketSet final : public SocketWatcher, public std::enable_shared_from_this<SocketSet> {
 public:
  // Returns null if the system has no epoll(7), or refuses.
  static std::shared_ptr<SocketSet> Around(int pipe);

  explicit SocketSet(Descriptor set) : set_(std::move(set)) {}

  int descriptor() const { return set_.get(); }
  bool Watch(int socket, short events, const std::weak_ptr<Owner>& owner) override
      FIRN_EXCLUDES(mutex_);
  // Calls the owners of the sockets that are ready. Does not block.
  void ServeReady() FIRN_EXCLUDES(mutex_);

 private:
  const Descriptor set_;
  Mutex mutex_;
  // By socket. The system reuses the numbers of closed ones, so this stays small.
  std::unordered_map<int, std::weak_ptr<Owner>> owners_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::posix

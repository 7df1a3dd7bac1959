// SPDX-License-Identifier: Apache-2.0
//
// An application's event loop, as a client sees it. The loop watches the client's sockets and does
// their I/O in its turns, so that neither a request nor its response changes threads.
#pragma once

#include <memory>

namespace firn {

class SocketWatcher {
 public:
  class Owner {
   public:
    virtual ~Owner() = default;
    // Does the I/O that is possible without blocking. It runs on the event loop's thread.
    virtual void OnSocketReady(const std::shared_ptr<SocketWatcher>& watcher) = 0;
  };

  virtual ~SocketWatcher() = default;

  // Calls the owner once, in the first turn after the socket has one of these events of poll(2).
  // It replaces any earlier watch of that socket, which may be closed at any time. Returns false if
  // the system refuses. Thread-safe.
  virtual bool Watch(int socket, short events, const std::weak_ptr<Owner>& owner) = 0;
};

}  // namespace firn

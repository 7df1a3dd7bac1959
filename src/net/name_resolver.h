// SPDX-License-Identifier: Apache-2.0
//
// Resolves host names in the background. A lookup can block for tens of seconds and cannot be
// interrupted, so each name has a thread of its own, and requests for one name share a lookup.
// Answers are not cached. Thread-safe.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "base/mutex.h"
#include "env/owned_lane.h"
#include "firn/result.h"
#include "net/socket_address.h"

namespace firn::net {

class NameResolver {
 public:
  using Addresses = Result<std::vector<SocketAddress>>;  // Their ports are 0.
  using Lookup = std::function<Addresses(const std::string& host)>;
  // Runs on another thread. Must be quick, and must not start or cancel a request.
  using Callback = std::function<void(const Addresses&)>;

  // Destroying a request cancels it without waiting for the lookup. Its callback is then neither
  // running nor called later.
  class Request {
   public:
    Request(NameResolver& resolver, std::string host, Callback done);
    ~Request();
    Request(const Request&) = delete;
    Request& operator=(const Request&) = delete;

   private:
    NameResolver& resolver_;
    const std::string host_;
    const Callback done_;
  };

  // Must outlive its requests. The destructor waits for running lookups.
  NameResolver(std::shared_ptr<Scheduler> scheduler, Lookup lookup);
  // Asks the operating system. It is never destroyed, so that no lookup delays the process's exit.
  static NameResolver& System();

 private:
  void Run(const std::string& host) FIRN_EXCLUDES(mutex_);

  const std::shared_ptr<Scheduler> scheduler_;
  const Lookup lookup_;
  Mutex mutex_;
  // Has an entry for each lookup in progress, even if all its requests are cancelled.
  std::map<std::string, std::vector<const Callback*>> waiting_ FIRN_GUARDED_BY(mutex_);
  OwnedLane lane_;  // Last: its tasks use the rest.
};

}  // namespace firn::net

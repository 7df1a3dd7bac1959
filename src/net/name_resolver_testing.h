// SPDX-License-Identifier: Apache-2.0
// A resolver for which every name means the IPv4 loopback address, and whose lookups can hang.
#pragma once

#include <map>
#include <set>
#include <string>

#include "base/mutex.h"
#include "env/thread_scheduler.h"
#include "net/name_resolver.h"

namespace firn::net {

class TestResolver {
 public:
  ~TestResolver() { Release(); }

  NameResolver& resolver() { return resolver_; }

  // Lookups of this name block until Release.
  void Hang(const std::string& host) {
    MutexLock lock(mutex_);
    hanging_.insert(host);
  }
  void Release() {
    MutexLock lock(mutex_);
    hanging_.clear();
    changed_.NotifyAll();
  }
  // Waits until a lookup of this name has begun, and returns how many have.
  int AwaitLookups(const std::string& host) {
    MutexLock lock(mutex_);
    while (lookups_[host] == 0) {
      changed_.Wait(mutex_);
    }
    return lookups_[host];
  }

 private:
  NameResolver::Addresses LookUp(const std::string& host) {
    MutexLock lock(mutex_);
    ++lookups_[host];
    changed_.NotifyAll();
    while (hanging_.contains(host)) {
      changed_.Wait(mutex_);
    }
    return net::LookUp("127.0.0.1", "0");
  }

  Mutex mutex_;
  ConditionVariable changed_;
  std::set<std::string> hanging_ FIRN_GUARDED_BY(mutex_);
  std::map<std::string, int> lookups_ FIRN_GUARDED_BY(mutex_);
  NameResolver resolver_{MakeThreadScheduler(),
                         [this](const std::string& host) { return LookUp(host); }};
};

}  // namespace firn::net

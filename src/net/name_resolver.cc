// SPDX-License-Identifier: Apache-2.0
#include "net/name_resolver.h"

#include <cstddef>

#include "env/thread_scheduler.h"

namespace firn::net {
namespace {

constexpr std::size_t kConcurrentLookupsMax = 128;  // Far more than a cluster has members.

}  // namespace

NameResolver::Request::Request(NameResolver& resolver, std::string host, Callback done)
    : resolver_(resolver), host_(std::move(host)), done_(std::move(done)) {
  MutexLock lock(resolver_.mutex_);
  const auto [lookup, is_new] = resolver_.waiting_.try_emplace(host_);
  lookup->second.push_back(&done_);
  if (is_new) {
    resolver_.lane_.Submit([&resolver, host = host_] { resolver.Run(host); });
  }
}

NameResolver::Request::~Request() {
  MutexLock lock(resolver_.mutex_);
  if (const auto lookup = resolver_.waiting_.find(host_); lookup != resolver_.waiting_.end()) {
    std::erase(lookup->second, &done_);
  }
}

NameResolver::NameResolver(std::shared_ptr<Scheduler> scheduler, Lookup lookup)
    : scheduler_(std::move(scheduler)),
      lookup_(std::move(lookup)),
      lane_(*scheduler_,
            {.name = "firn-resolver", .threads = kConcurrentLookupsMax, .starts_on_demand = true}) {
}

NameResolver& NameResolver::System() {
  static auto* const resolver = new NameResolver(
      MakeThreadScheduler(1), [](const std::string& host) { return LookUp(host, "0"); });
  return *resolver;
}

void NameResolver::Run(const std::string& host) {
  const Addresses addresses = lookup_(host);
  MutexLock lock(mutex_);
  const auto finished = waiting_.extract(host);
  for (const Callback* done : finished.mapped()) {
    (*done)(addresses);
  }
}

}  // namespace firn::net

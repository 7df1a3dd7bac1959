// SPDX-License-Identifier: Apache-2.0
//
// An object that the first thread to need it creates. On a cluster, that takes a round trip, for
// which the JavaScript thread must not wait.
#pragma once

#include <napi.h>

#include <functional>
#include <memory>
#include <mutex>
#include <optional>
#include <utility>

#include "queues.h"

namespace firn::node {

template <typename T>
class Lazy {
 public:
  explicit Lazy(std::function<T()> create) : create_(std::move(create)) {}

  T& Get() {
    std::call_once(once_, [this] { value_.emplace(std::exchange(create_, {})()); });
    return *value_;
  }

 private:
  std::once_flag once_;
  std::function<T()> create_;
  std::optional<T> value_;
};

// Creates the object before any write that is called later.
template <typename Create>
auto OpenBeforeWrites(Napi::Env env, const Queues& queues, Create create) {
  auto lazy = std::make_shared<Lazy<decltype(create())>>(std::move(create));
  if (queues.is_remote) {
    queues.remote_opens->Add(env, [lazy] {
      lazy->Get();
      return Result<void>();
    });
  } else {
    lazy->Get();
  }
  return lazy;
}

}  // namespace firn::node

// SPDX-License-Identifier: Apache-2.0
//
// Holds the TLS context for a port's next connection, and rebuilds it from renewed files. Open
// connections keep their context, so a renewal drops none. While the files are unusable, for
// example halfway through a renewal, the previous context stays. Thread-safe.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <utility>

#include "base/mutex.h"
#include "firn/result.h"
#include "net/tls/tls_context.h"

namespace firn::net {

class TlsReloader {
 public:
  // May reject a new context, as if its files were unusable.
  using ContextCheck = std::function<Result<void>(const ssl_ctx_st&)>;

  // Fails like MakeTlsContext or `check`. If TLS is off, the context is always null.
  static Result<std::unique_ptr<TlsReloader>> Load(TlsSetup setup, ContextCheck check = nullptr);

  TlsContext context() const FIRN_EXCLUDES(mutex_);
  // Fails like Load.
  Result<void> Reload() FIRN_EXCLUDES(mutex_);
  // Reloads if the files have changed, logs a failure, and returns the context.
  TlsContext Refresh() FIRN_EXCLUDES(mutex_);

 private:
  TlsReloader(TlsSetup setup, ContextCheck check)
      : setup_(std::move(setup)), check_(std::move(check)) {}

  // Returns whether the files have changed since the last call.
  bool PollFiles() FIRN_EXCLUDES(mutex_);

  const TlsSetup setup_;
  const ContextCheck check_;
  mutable Mutex mutex_;
  std::string contents_ FIRN_GUARDED_BY(mutex_);
  TlsContext context_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::net

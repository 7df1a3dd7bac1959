// SPDX-License-Identifier: Apache-2.0
//
// Keeps credentials fresh. One caller renews them ahead of their expiry, while the others go on
// with the old ones, which also stay in use if the renewal fails. Thread-safe.
#pragma once

#include <chrono>
#include <optional>
#include <utility>

#include "archive/s3/credential_source.h"
#include "base/clock.h"
#include "base/mutex.h"

namespace firn::s3 {

class CredentialCache {
 public:
  CredentialCache(CredentialSource source, const Clock& clock)
      : source_(std::move(source)), clock_(clock) {}

  Result<Credentials> Get();
  // The server refused these credentials. Returns true if the source now has others.
  bool Replace(const Credentials& refused);

 private:
  bool IsUsable() const FIRN_REQUIRES(mutex_);
  void Renew() FIRN_REQUIRES(mutex_);  // Releases the mutex meanwhile.

  const CredentialSource source_;
  const Clock& clock_;
  Mutex mutex_;
  ConditionVariable renewed_;
  bool is_renewing_ FIRN_GUARDED_BY(mutex_) = false;
  Result<Credentials> current_ FIRN_GUARDED_BY(mutex_) = Error{ErrorCode::kIo};
  std::optional<std::chrono::nanoseconds> asked_at_ FIRN_GUARDED_BY(mutex_);
  std::chrono::nanoseconds renew_after_ FIRN_GUARDED_BY(mutex_){};  // Counts from `asked_at_`.
};

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/credential_cache.h"

#include <algorithm>

namespace firn::s3 {
namespace {

// Spares a failing source from being asked by every request.
constexpr std::chrono::seconds kRenewalIntervalMin(1);

// Credentials without an expiry are read again too, because their file may be replaced.
std::chrono::seconds RenewalDelay(const Credentials& credentials, std::chrono::milliseconds now) {
  using std::chrono::seconds;
  constexpr seconds kMargin = std::chrono::minutes(5);
  constexpr seconds kDelayMax = std::chrono::hours(24);
  if (!credentials.expires_at) {
    return kMargin;
  }
  const seconds left = *credentials.expires_at - std::chrono::duration_cast<seconds>(now);
  return std::clamp(std::max(left - kMargin, left / 2), kRenewalIntervalMin, kDelayMax);
}

}  // namespace

bool CredentialCache::IsUsable() const {
  return current_ && (!current_->expires_at || clock_.UnixNow() < *current_->expires_at);
}

void CredentialCache::Renew() {
  constexpr std::chrono::seconds kRetryDelay(10);
  is_renewing_ = true;
  mutex_.Unlock();
  Result<Credentials> fresh = source_();
  mutex_.Lock();
  is_renewing_ = false;
  asked_at_ = clock_.Now();
  renew_after_ = fresh ? RenewalDelay(*fresh, clock_.UnixNow()) : kRetryDelay;
  if (fresh || !IsUsable()) {
    current_ = std::move(fresh);
  }
  renewed_.NotifyAll();
}

Result<Credentials> CredentialCache::Get() {
  MutexLock lock(mutex_);
  while (is_renewing_ && !IsUsable()) {
    renewed_.Wait(mutex_);
  }
  const std::chrono::nanoseconds delay = IsUsable() ? renew_after_ : kRenewalIntervalMin;
  if (!is_renewing_ && (!asked_at_ || clock_.Now() - *asked_at_ >= delay)) {
    Renew();
  }
  return current_;
}

bool CredentialCache::Replace(const Credentials& refused) {
  MutexLock lock(mutex_);
  while (is_renewing_) {
    renewed_.Wait(mutex_);
  }
  if (current_ && *current_ == refused && clock_.Now() - *asked_at_ >= kRenewalIntervalMin) {
    Renew();
  }
  return current_ && *current_ != refused;
}

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
#include "server/firn/scan_plan.h"

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "base/check.h"
#include "base/coding.h"
#include "base/hash.h"
#include "base/random.h"
#include "replica/session_table.h"

namespace firn::server {

// --- Reading pages.

namespace {

// Approximate encoding overhead per entry.
constexpr std::size_t kEntryOverhead = 16;

}  // namespace

void ScanPlan::ContinueAfter(const std::string& last_key) {
  if (reverse) {
    upper = std::min(upper, last_key);
  } else {
    lower = std::max(lower, last_key + '\0');  // The immediate successor.
  }
}

std::variant<ScanPlan, RpcError> PlanOf(const v1::ScanRequest& request, const Limits& limits) {
  // A bound may be the successor of the longest key.
  const std::size_t bound_bytes_max = limits.key_bytes_max + 1;
  if (request.start().size() > bound_bytes_max || request.end().size() > bound_bytes_max) {
    return InvalidRequest("a scan bound is too long: the limit is " +
                          std::to_string(bound_bytes_max) + " bytes");
  }
  ScanPlan plan;
  plan.lower = request.start();
  plan.upper = request.end().empty() ? std::string(kReservedPrefix)
                                     : std::min(request.end(), std::string(kReservedPrefix));
  plan.reverse = request.reverse();
  plan.keys_only = request.keys_only();
  plan.entries_max = request.limit();
  return plan;
}

std::uint64_t QueryHash(const v1::ScanRequest& request) {
  const std::uint64_t flags = (request.reverse() ? 1U : 0U) | (request.keys_only() ? 2U : 0U);
  return Mix64(Mix64(Hash64(request.start()), Hash64(request.end())), flags);
}

std::variant<PageToken, RpcError> TokenOf(const v1::ScanRequest& request, const PageTokenSeal& seal,
                                          NodeId self) {
  PageTokenSeal::Opened opened = seal.Open(request.page_token());
  if (!opened.is_token) {
    return InvalidRequest("malformed page token: pass next_page_token from the previous page");
  }
  if (opened.node != self) {
    return ScanExpired("the page token belongs to node " + std::to_string(opened.node.value) +
                       ", this is node " + std::to_string(self.value) +
                       ": send it to the node that issued it");
  }
  if (!opened.token) {
    return ScanExpired("the page token is invalid or predates a restart of the node");
  }
  if (opened.token->query != QueryHash(request)) {
    return InvalidRequest("the page token belongs to a different scan: only limit may change");
  }
  return *std::move(opened.token);
}

Iterator OpenScan(const PinnedState& state, const ScanPlan& plan) {
  ScanOptions options;
  options.lower = plan.lower;
  options.upper = plan.upper;
  options.reverse = plan.reverse;
  options.snapshot = &state.snapshot;
  Iterator iterator = state.engine->NewIterator(options);
  if (plan.reverse) {
    iterator.SeekToLast();
  } else {
    iterator.SeekToFirst();
  }
  return iterator;
}

Result<bool> FillPage(Iterator& iterator, const ScanPlan& plan, std::size_t bytes_max,
                      v1::ScanResponse& page) {
  std::size_t bytes = 0;
  std::size_t entries = 0;
  while (iterator.valid()) {
    const std::string_view key = iterator.key();
    const std::string_view value = plan.keys_only ? std::string_view() : iterator.value();
    const std::size_t entry_bytes = key.size() + value.size() + kEntryOverhead;
    const bool is_full = (plan.entries_max != 0 && entries >= plan.entries_max) ||
                         (entries > 0 && bytes + entry_bytes > bytes_max);
    if (is_full) {
      return true;
    }
    v1::KeyValue& entry = *page.add_entries();
    entry.set_key(key.data(), key.size());
    entry.set_value(value.data(), value.size());
    bytes += entry_bytes;
    ++entries;
    if (plan.reverse) {
      iterator.Prev();
    } else {
      iterator.Next();
    }
  }
  FIRN_TRY(iterator.status());
  return false;
}

// --- Page token.
//
// The seal is an HMAC-SHA256 of all other fields, truncated to 16 bytes.

namespace {

constexpr char kVersion = 1;
constexpr std::size_t kHeadBytes = 1 + 4 * sizeof(std::uint64_t);

}  // namespace

PageTokenSeal::PageTokenSeal() : key_{EntropySeed(), EntropySeed(), EntropySeed(), EntropySeed()} {}

PageTokenSeal::Mac PageTokenSeal::MacOf(std::string_view head, std::string_view last_key) const {
  std::string sealed(head);  // Fixed length, so the concatenation is unambiguous.
  sealed.append(last_key);
  std::array<unsigned char, EVP_MAX_MD_SIZE> digest;
  unsigned int length = 0;
  const unsigned char* made = HMAC(EVP_sha256(), key_.data(), static_cast<int>(sizeof key_),
                                   reinterpret_cast<const unsigned char*>(sealed.data()),
                                   sealed.size(), digest.data(), &length);
  FIRN_CHECK(made != nullptr && length >= kMacBytes, length);
  Mac mac;
  std::copy_n(digest.begin(), kMacBytes, mac.begin());
  return mac;
}

std::string PageTokenSeal::Seal(const PageToken& token) const {
  std::string bytes(1, kVersion);
  PutLittle(bytes, token.node.value);
  PutLittle(bytes, token.pin);
  PutLittle(bytes, token.revision);
  PutLittle(bytes, token.query);
  const Mac mac = MacOf(bytes, token.last_key);
  bytes.append(reinterpret_cast<const char*>(mac.data()), mac.size());
  return bytes += token.last_key;
}

PageTokenSeal::Opened PageTokenSeal::Open(std::string_view bytes) const {
  if (bytes.size() < kHeadBytes + kMacBytes || bytes.front() != kVersion) {
    return {};
  }
  const std::string_view last_key = bytes.substr(kHeadBytes + kMacBytes);
  Decoder decoder(bytes.substr(1, kHeadBytes - 1));
  PageToken token;
  token.node = {decoder.Little<std::uint64_t>()};
  token.pin = decoder.Little<std::uint64_t>();
  token.revision = decoder.Little<std::uint64_t>();
  token.query = decoder.Little<std::uint64_t>();
  const Mac mac = MacOf(bytes.substr(0, kHeadBytes), last_key);
  Opened opened{.is_token = true, .node = token.node, .token = std::nullopt};
  if (CRYPTO_memcmp(mac.data(), bytes.data() + kHeadBytes, kMacBytes) == 0) {
    token.last_key = last_key;
    opened.token = std::move(token);
  }
  return opened;
}

// --- Scan pins.
//
// Releasing a snapshot may close files, so pins are destroyed outside the mutex. There are few
// enough for linear scans.

namespace {

constexpr std::chrono::nanoseconds kFinishedPinLinger = std::chrono::seconds(5);

}  // namespace

std::uint64_t ScanPins::Add(const PinnedState& state) {
  std::optional<Pin> displaced;
  const std::chrono::nanoseconds due = clock_.Now() + bounds_.idle_max;
  MutexLock lock(mutex_);
  if (pins_.size() >= bounds_.count_max && !pins_.empty()) {
    const auto oldest =
        std::min_element(pins_.begin(), pins_.end(),
                         [](const auto& a, const auto& b) { return a.second.due < b.second.due; });
    displaced = std::move(oldest->second);
    pins_.erase(oldest);
  }
  pins_.emplace(++last_pin_, Pin{.state = state, .due = due});
  return last_pin_;
}

std::optional<PinnedState> ScanPins::Use(std::uint64_t pin) {
  const std::chrono::nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  const auto found = pins_.find(pin);
  if (found == pins_.end() || found->second.due < now) {
    return std::nullopt;
  }
  found->second.due = now + bounds_.idle_max;
  return found->second.state;
}

void ScanPins::Finish(std::uint64_t pin) {
  const std::chrono::nanoseconds due = clock_.Now() + kFinishedPinLinger;
  MutexLock lock(mutex_);
  if (const auto found = pins_.find(pin); found != pins_.end()) {
    found->second.due = std::min(found->second.due, due);
  }
}

void ScanPins::Sweep() {
  std::vector<Pin> dropped;
  const std::chrono::nanoseconds now = clock_.Now();
  MutexLock lock(mutex_);
  for (auto pin = pins_.begin(); pin != pins_.end();) {
    if (pin->second.due < now) {
      dropped.push_back(std::move(pin->second));
      pin = pins_.erase(pin);
    } else {
      ++pin;
    }
  }
}

void ScanPins::Clear() {
  std::map<std::uint64_t, Pin> dropped;
  MutexLock lock(mutex_);
  std::swap(dropped, pins_);
}

std::size_t ScanPins::size() const {
  MutexLock lock(mutex_);
  return pins_.size();
}

}  // namespace firn::server

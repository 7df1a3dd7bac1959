// SPDX-License-Identifier: Apache-2.0
//
// An in-memory ObjectStore that misbehaves as a remote one does. One seed decides which requests
// fail, lose their answers or arrive late. On request it throttles, denies one kind of request, and
// loses or damages objects. A new store has no faults.
//
// Thread-safe. The hook runs before each request, on the calling thread, with no lock held.
#pragma once

#include <array>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "base/mutex.h"
#include "base/random.h"
#include "firn/object_store.h"

namespace firn {

enum class StoreRequest : std::uint8_t { kPut, kGet, kList, kDelete };

// Each fault but kDeny returns kIo. A Get or List just fails.
enum class StoreFault : std::uint8_t {
  kNone,
  kFail,        // The request has no effect.
  kLoseAnswer,  // The request is applied.
  kDelay,       // The request times out, and is applied after some later requests.
  kThrottle,    // Like kFail, with the text "SlowDown".
  kDeny,        // No effect; kInvalidArgument with the text "AccessDenied".
};

// The share of requests that meet each fault, in percent.
struct StoreFaultRates {
  unsigned fail = 0;
  unsigned lose_answer = 0;
  unsigned delay = 0;
};

struct StoreCounts {
  std::uint64_t requests = 0;  // Includes the requests that failed.
  std::uint64_t bytes = 0;     // Sent by Put, returned by Get, or in the names that List returned.
};

class FaultyObjectStore final : public ObjectStore {
 public:
  // Gets the name, or the prefix of a List. Unless it returns kNone, it overrides the rates.
  using Hook = std::function<StoreFault(StoreRequest request, std::string_view name)>;

  explicit FaultyObjectStore(std::uint64_t seed = 1) : random_(seed) {}

  void SetFaultRates(StoreFaultRates rates);
  void SetUnreachable(bool unreachable);  // Every request fails.
  // Like some S3-compatible servers, overwrites an object in spite of Overwrite::kNo.
  void SetIgnoresConditions(bool ignores);
  // Throttles the next `count` requests of a kind whose names contain `part`.
  void Throttle(StoreRequest request, std::uint64_t count, std::string_view part = {});
  // Denies all requests of a kind whose names contain `part`, as a bucket policy does.
  void Deny(StoreRequest request, std::string_view part = {});
  void DenyUnconditionalPuts();  // A policy that demands If-None-Match.
  // Ends rates, outage, throttling and denials. The hook and the objects remain as they are.
  void ClearFaults();
  void SetHook(Hook hook);
  void ApplyDelayed();  // Applies all requests that are still in flight.
  // Copies the objects, what BringBack needs and the requests in flight, but no faults, hook or
  // counts. It is cheap, because the copies share their contents.
  std::shared_ptr<FaultyObjectStore> Clone(std::uint64_t seed = 1) const;
  void AddObjectsOf(const FaultyObjectStore& other);

  // These are not requests: they meet no fault and are not counted. The object must exist.
  void Damage(std::string_view name, std::uint64_t offset);  // Flips a bit, modulo the size.
  void Truncate(std::string_view name, std::uint64_t bytes);
  void Drop(std::string_view name);
  void DropAll(std::string_view prefix = {});
  // Undoes Damage, Truncate and Drop, except for objects that a request has changed since.
  void BringBack();
  // The objects that BringBack would change.
  std::vector<std::string> Harmed() const;
  std::vector<ObjectInfo> Objects(std::string_view prefix = {}) const;

  StoreCounts counts(StoreRequest request) const;
  void ResetCounts();
  std::uint64_t faults_hit() const;
  std::uint64_t stored_bytes() const;

  Result<void> Put(std::string_view name, const ObjectContent& content,
                   Overwrite overwrite) override;
  Result<std::string> Get(std::string_view name, std::uint64_t offset,
                          std::uint64_t length) override;
  Result<std::vector<ObjectInfo>> List(std::string_view prefix, std::string_view after,
                                       std::size_t limit) override;
  Result<void> Delete(std::string_view name) override;
  std::string Url() const override { return "faulty://store"; }

 private:
  using Bytes = std::shared_ptr<const std::string>;
  struct Mutation {
    std::string name;
    Bytes bytes;  // Null for a Delete.
    Overwrite overwrite = Overwrite::kYes;
  };
  struct FaultRule {
    StoreRequest request;
    std::string part;
    StoreFault fault;
    std::uint64_t count;
  };

  StoreFault Begin(StoreRequest request, std::string_view name,
                   Overwrite overwrite = Overwrite::kNo) FIRN_EXCLUDES(mutex_);
  StoreFault Refuse(StoreRequest request, std::string_view name, Overwrite overwrite)
      FIRN_REQUIRES(mutex_);
  StoreFault DrawFault() FIRN_REQUIRES(mutex_);
  Result<void> Mutate(StoreRequest request, Mutation mutation) FIRN_EXCLUDES(mutex_);
  Result<void> Apply(const Mutation& mutation) FIRN_REQUIRES(mutex_);
  Bytes& Harm(std::string_view name) FIRN_REQUIRES(mutex_);
  StoreCounts& CountsOf(StoreRequest request) FIRN_REQUIRES(mutex_);
  std::vector<ObjectInfo> Find(std::string_view prefix, std::string_view after,
                               std::size_t limit) const FIRN_REQUIRES(mutex_);
  Error ErrorAt(ErrorCode code, std::string_view name, std::string_view cause) const;
  Error ErrorOf(StoreFault fault, std::string_view name) const;

  mutable Mutex mutex_;
  Random random_ FIRN_GUARDED_BY(mutex_);
  std::map<std::string, Bytes, std::less<>> objects_ FIRN_GUARDED_BY(mutex_);
  // The contents that objects had before Damage, Truncate or Drop.
  std::map<std::string, Bytes, std::less<>> originals_ FIRN_GUARDED_BY(mutex_);
  std::vector<FaultRule> rules_ FIRN_GUARDED_BY(mutex_);
  bool denies_unconditional_puts_ FIRN_GUARDED_BY(mutex_) = false;
  std::vector<Mutation> delayed_ FIRN_GUARDED_BY(mutex_);
  StoreFaultRates rates_ FIRN_GUARDED_BY(mutex_);
  bool unreachable_ FIRN_GUARDED_BY(mutex_) = false;
  bool ignores_conditions_ FIRN_GUARDED_BY(mutex_) = false;
  std::shared_ptr<const Hook> hook_ FIRN_GUARDED_BY(mutex_);
  std::array<StoreCounts, 4> counts_ FIRN_GUARDED_BY(mutex_);
  std::uint64_t faults_hit_ FIRN_GUARDED_BY(mutex_) = 0;
};

}  // namespace firn

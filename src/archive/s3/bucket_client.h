// SPDX-License-Identifier: Apache-2.0
//
// Requests to one bucket: their address and signature, the meaning of S3's errors, and retries.
// Thread-safe.
#pragma once

#include <atomic>
#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "archive/s3/credential_cache.h"
#include "archive/s3/http_client.h"
#include "archive/s3/settings.h"
#include "base/mutex.h"
#include "env/scheduler.h"

namespace firn::s3 {

struct BucketRequest {
  const char* method = "GET";
  std::string key{};  // Empty for the bucket itself.
  StringMap query{};
  StringMap headers{};
  const ObjectContent* body = nullptr;
  bool returns_object = false;  // Otherwise a successful answer may be an error document.
  bool is_retried = true;
  // Checks and consumes a successful answer. Returns false if it is malformed, which counts as a
  // transient failure.
  std::function<bool(HttpResponse& response)> accept = [](HttpResponse&) { return true; };
};

// Returns how long to wait for the answer after a body is sent, as a multiple of the timeout.
// `number` counts the attempts from 1. A gateway may take a large body at once, and answer only
// when it has passed it on.
unsigned AnswerTimeouts(std::uint64_t body_bytes, unsigned number);

class BucketClient {
 public:
  BucketClient(Settings settings, std::shared_ptr<Scheduler> scheduler);

  Result<void> CheckCredentialSource();
  // Returns the codes of firn/object_store.h.
  Result<void> Send(const BucketRequest& request);

  // See ObjectStore.
  std::optional<std::chrono::milliseconds> ServerTime() const;

  const Settings& settings() const { return settings_; }

 private:
  enum class Next : std::uint8_t { kStop, kBackOff, kRepeat };
  struct Failure {
    Error error;
    Next next;
  };

  std::optional<Failure> Attempt(const BucketRequest& request, unsigned number);
  HttpRequest Prepare(const BucketRequest& request, const Credentials& credentials);
  Failure Interpret(const HttpResponse& response, const BucketRequest& request,
                    const std::string& region, const Credentials& credentials);

  const Settings settings_;
  const std::shared_ptr<Scheduler> scheduler_;
  HttpClient http_;
  CredentialCache credentials_;
  // The last answer's Date header, less the uptime at that moment. 0 if there was none.
  std::atomic<std::chrono::milliseconds> server_time_at_boot_{};
  Mutex mutex_;
  std::string region_ FIRN_GUARDED_BY(mutex_);
};

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
//
// Single HTTP exchanges through libcurl, which also signs them (AWS Signature Version 4). Each runs
// on the caller's thread, over a connection from a pool. Redirects are not followed. Thread-safe.
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "archive/s3/text.h"
#include "base/mutex.h"
#include "firn/object_store.h"
#include "firn/result.h"

namespace firn::s3 {

inline constexpr std::chrono::milliseconds kTimeoutWhileStopping{2'000};

struct HttpOptions {
  std::chrono::milliseconds timeout{};
  std::string ca_bundle{};
  std::string http_proxy{};
  std::string https_proxy{};
  std::string no_proxy{};
  // Once this returns true, waits and retries last at most kTimeoutWhileStopping, also in running
  // requests.
  std::function<bool()> is_stopping = [] { return false; };
};

struct HttpRequest {
  const char* method = "GET";
  std::string url{};
  StringMap headers{};
  const ObjectContent* body = nullptr;
  std::uint64_t answer_bytes_max = 16 << 20;
  // Once the body is sent, the server may be silent for this many timeouts. After the first
  // timeout, the client reads 0 bytes of the body every second, so that the body's owner can abort
  // the request with an error.
  unsigned answer_timeouts = 1;
  bool uses_proxy = true;

  // Without a key the request is not signed.
  std::string access_key_id{};
  std::string secret_access_key{};
  std::string region{};
};

struct HttpResponse {
  long status = 0;
  StringMap headers{};                         // The keys are the names, in lower case.
  std::optional<std::chrono::seconds> date{};  // The Date header, since 1970.
  std::string body{};
};

// Before 8.10, libcurl signs in the wrong order if one header's name starts with another's.
bool CanSignPrefixedHeaders();

class HttpClient {
 public:
  explicit HttpClient(HttpOptions options);
  ~HttpClient();
  HttpClient(const HttpClient&) = delete;
  HttpClient& operator=(const HttpClient&) = delete;

  // Succeeds with any status. Fails with the error of the body, with kInvalidArgument for a
  // certificate that is not trusted, or else with kIo.
  Result<HttpResponse> Send(const HttpRequest& request);

 private:
  struct Connection;

  std::unique_ptr<Connection> TakeConnection();
  void KeepConnection(std::unique_ptr<Connection> connection);

  const HttpOptions options_;
  Mutex mutex_;
  std::vector<std::unique_ptr<Connection>> idle_ FIRN_GUARDED_BY(mutex_);  // The oldest first.
};

}  // namespace firn::s3

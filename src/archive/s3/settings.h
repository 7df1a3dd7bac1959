// SPDX-License-Identifier: Apache-2.0
//
// What the URL, the options, the variables and the profile say about a bucket, in that order.
#pragma once

#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "archive/s3/http_client.h"
#include "archive/s3/profile.h"
#include "archive/s3/store_url.h"
#include "firn/result.h"
#include "firn/s3.h"

namespace firn::s3 {

// S3's limits for an upload.
inline constexpr std::uint64_t kPartBytesMin = std::uint64_t{5} << 20;
inline constexpr std::uint64_t kPartBytesMax = std::uint64_t{5} << 30;
inline constexpr std::uint64_t kPartsMax = 10'000;

struct Settings {
  BucketUrl url{};
  // The endpoint, region and profile are resolved. An empty endpoint means AWS.
  S3Options options{};
  Environment environment{};
  HttpOptions http{};
  std::string sts_endpoint{};  // Empty if the bucket is not at AWS and none is configured.
  bool is_virtual_host = false;
  bool is_anonymous = false;
  bool sends_checksums = true;
  bool uses_fips = false;  // These two select among the endpoints of AWS.
  bool uses_dual_stack = false;
  std::string owner{};      // The account that must own the bucket, or empty.
  StringMap sse_headers{};  // The request that creates an object carries these.

  // The URL below which the bucket's objects are, without a final slash.
  std::string BucketAddress(std::string_view region) const;
};

Result<Settings> ResolveSettings(BucketUrl url, const S3Options& options, Environment environment);

// Returns a warning if the store at `url` is on another machine, and is reached without TLS.
std::optional<std::string> PlainHttpWarning(std::string_view url, Environment environment);

// A region becomes part of a host name and of a signature.
bool IsRegion(std::string_view name);

}  // namespace firn::s3

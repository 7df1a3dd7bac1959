// SPDX-License-Identifier: Apache-2.0
//
// Object stores by URL, including buckets of S3 and of compatible servers. This is libfirn_s3
// (CMake: firn::s3, pkg-config: firn-s3), which links libcurl so that libfirn does not.
#pragma once

#include <chrono>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "firn/language.h"
#include "firn/object_store.h"
#include "firn/result.h"

#pragma GCC visibility push(default)
namespace firn {

// A parameter of the URL overrides its option. An empty option is taken from the variables and
// files of the AWS command line, such as AWS_REGION and ~/.aws/config.
struct S3Options {
  std::string endpoint{};  // Such as "https://minio.example:9000". The default is AWS.
  std::string region{};
  std::string profile{};
  std::string ca_bundle{};  // A PEM file that replaces the system's certificate authorities.

  // Fixed credentials. Those from files, a process, a token or a container endpoint are renewed.
  std::string access_key_id{};
  std::string secret_access_key{};
  std::string session_token{};

  // An attempt fails if the connection is silent for this long. The answer to a large upload may
  // take up to 12 times as long.
  std::chrono::milliseconds timeout = std::chrono::seconds(20);
  // Transient failures are retried with backoff. There is no third attempt after `timeout`.
  unsigned max_attempts = 6;
  // Larger objects are uploaded in parts of this size: 5 MiB to 5 GiB. Parts are not buffered.
  std::uint64_t part_bytes = std::uint64_t{128} << 20;
};

// Opens the store at one of
//   s3://BUCKET/PREFIX?endpoint=URL&region=NAME&profile=NAME&addressing=path|virtual&anonymous=true
//       &owner=ACCOUNT&sse=AES256|aws:kms&sse-kms-key-id=ID
//   file:///DIRECTORY
//   DIRECTORY
// The prefix and the parameters are optional. Makes no request, so a missing bucket shows at the
// first call. Returns kInvalidArgument for a bad URL or setting, or if no credentials are
// configured. A forked child must open its own bucket: that of its parent returns kClosed.
Result<std::shared_ptr<ObjectStore>> OpenObjectStore(std::string_view url,
                                                     const S3Options& options = {});

}  // namespace firn
#pragma GCC visibility pop

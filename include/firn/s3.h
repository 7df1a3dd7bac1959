// SPDX-License-Identifier: Apache-2.0
//
// Object stores by URL, including buckets of S3 and of compatible servers. This is libfirn_s3
// (CMake: firn::s3, pkg-config: firn-s3), which links libcurl so that libfirn does not. The
// shared library is firn::s3_shared in CMake.
//
// Loading libfirn_s3 initializes OpenSSL, so you cannot call CRYPTO_set_mem_functions afterwards.
// It also turns off OpenSSL's cleanup at exit, so that global destructors can close a database. If
// your program uses OpenSSL before it loads Firn with dlopen, close your databases before it exits.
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

  // Fixed credentials. Without them, Firn uses the first of these sources that is configured. A
  // profile in the URL skips the first two.
  //   1. AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, with AWS_SESSION_TOKEN, which are not renewed
  //   2. AWS_WEB_IDENTITY_TOKEN_FILE and AWS_ROLE_ARN
  //   3. the profile's web_identity_token_file and role_arn
  //   4. the profile's keys in ~/.aws/credentials, which are read again every 5 minutes
  //   5. the profile's credential_process, which /bin/sh runs
  //   6. the profile's keys in ~/.aws/config
  //   7. the AWS_CONTAINER_* variables of ECS and EKS Pod Identity
  // AWS_SHARED_CREDENTIALS_FILE and AWS_CONFIG_FILE move the two files. Unlike the AWS command
  // line, Firn uses a profile's keys or process even if the profile also has SSO settings.
  //
  // Credentials are renewed 5 minutes before they expire, and when the server refuses them. They
  // never appear in a URL or an error. If a credential_process fails, the error quotes the last
  // line of its standard error, without the words that look like keys.
  //
  // Firn contacts only the addresses that you or the container's environment configure. It follows
  // no redirect, and does not ask for instance metadata. A container's endpoint gets no proxy, and
  // needs https unless it is on loopback or is the agent of ECS or EKS. With your own endpoint, a
  // web identity token also needs AWS_ENDPOINT_URL_STS, unless AWS_ENDPOINT_URL names both servers.
  std::string access_key_id{};
  std::string secret_access_key{};
  std::string session_token{};

  // An attempt fails if the connection is silent for this long. The answer to a large upload may
  // take up to 12 times as long.
  std::chrono::milliseconds timeout = std::chrono::seconds(20);
  // Throttling, server errors, conflicts and broken connections are retried, with pauses that
  // double from 50 ms. There is no third attempt after `timeout`. Denied access, a missing bucket
  // and an untrusted certificate fail at once.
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
//
// A parameter overrides its variable, which overrides its key in the profile:
// - endpoint: the server, by default AWS. The variables are AWS_ENDPOINT_URL_S3 and
//   AWS_ENDPOINT_URL, and the key is endpoint_url, also under services.
// - region: by default us-east-1, until the server names the right one. The variables are
//   AWS_REGION and AWS_DEFAULT_REGION, and the key is region.
// - profile: by default "default". The variable is AWS_PROFILE.
// - addressing: by default virtual at AWS, if the bucket's name has no dot. The key is
//   addressing_style under s3.
// - anonymous: true sends unsigned requests, to read a public bucket.
// - owner: the account that must own the bucket.
// - sse: AES256, aws:kms or aws:kms:dsse, for a policy that requires the header
//   x-amz-server-side-encryption. It overrides the bucket's default, including its KMS key.
// - sse-kms-key-id: with sse=aws:kms, the default is the key that AWS manages. This parameter needs
//   libcurl 8.10, and Debian 12 has 7.88.
// Firn also honors https_proxy, http_proxy and no_proxy, and these variables or their keys:
// AWS_CA_BUNDLE, and without an endpoint AWS_USE_FIPS_ENDPOINT and AWS_USE_DUALSTACK_ENDPOINT.
//
// The server checks the CRC-32C of each upload. If a server rejects the checksum header, set
// AWS_REQUEST_CHECKSUM_CALCULATION=when_required. The store's List gives the size 0 for objects
// below tables/ or log/ that are in Glacier.
//
// A bucket's policy may demand If-None-Match on puts, so that no object can be overwritten. It must
// exempt requests whose s3:ObjectCreationOperation is false, because the parts of an upload cannot
// carry that header.
Result<std::shared_ptr<ObjectStore>> OpenObjectStore(std::string_view url,
                                                     const S3Options& options = {});

}  // namespace firn
#pragma GCC visibility pop

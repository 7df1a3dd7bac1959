// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/store_url.h"

#include <arpa/inet.h>

#include <algorithm>
#include <array>
#include <optional>
#include <utility>

#include "base/check.h"
#include "base/list_items.h"
#include "base/text/ascii.h"
#include "base/text/percent.h"
#include "env/url.h"

namespace firn::s3 {
namespace {

Error BadUrl(std::string_view cause) {
  return {ErrorCode::kInvalidArgument, "invalid URL of an object store: " + std::string(cause)};
}

Result<StringMap> ParseUrlParameters(std::string_view query) {
  constexpr std::array kNames = {"addressing", "anonymous", "endpoint", "owner",
                                 "profile",    "region",    "sse",      "sse-kms-key-id"};
  StringMap parameters;
  for (const std::string& item : ListItems(query, '&')) {
    const std::string name = item.substr(0, item.find('='));
    if (std::ranges::find(kNames, name) == kNames.end()) {
      return BadUrl(
          "unknown parameter: use endpoint, region, profile, addressing or anonymous, or "
          "owner, sse or sse-kms-key-id");
    }
    const auto value = text::PercentDecode(item.substr(std::min(item.size(), name.size() + 1)));
    if (!value || value->empty() || !parameters.emplace(name, *value).second) {
      return BadUrl("give the parameter " + name + " one value, and write % as %25");
    }
    if (name == "endpoint") {
      FIRN_TRY(CheckedEndpoint("S3", *value));
    }
  }
  return parameters;
}

Result<StoreUrl> ParseBucketUrl(std::string_view rest) {
  std::string_view path = rest.substr(0, rest.find('?'));
  BucketUrl url{.bucket = std::string(path.substr(0, path.find('/')))};
  if (!IsWord(url.bucket, "-_.") || !IsWord(url.bucket.substr(0, 1), "")) {
    return BadUrl(
        "expected s3://BUCKET/PREFIX. Name a server with ?endpoint=URL, and keep credentials in "
        "AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY");
  }
  FIRN_TRY_ASSIGN(url.parameters,
                  ParseUrlParameters(rest.substr(std::min(rest.size(), path.size() + 1))));
  path = text::TrimRight(path, "/");
  const std::string folders = std::string(path.substr(url.bucket.size())) + "/";
  const auto has = [&](std::string_view part) { return folders.find(part) != folders.npos; };
  const auto is_control = [](unsigned char c) { return c < ' '; };
  if (has("//") || has("/./") || has("/../") || std::ranges::any_of(folders, is_control)) {
    return BadUrl(R"(the prefix has a control character, or a part that is empty, "." or "..")");
  }
  url.prefix = folders.substr(1);
  return StoreUrl(std::move(url));
}

Result<StoreUrl> ParseFileUrl(std::string_view rest) {
  constexpr std::string_view kThisHost = "localhost";
  std::optional<std::string> path =
      text::PercentDecode(rest.substr(rest.starts_with(kThisHost) ? kThisHost.size() : 0));
  if (!path || !path->starts_with('/')) {
    return BadUrl("expected file:///DIRECTORY, with three slashes, or a plain path");
  }
  return StoreUrl(*std::move(path));
}

}  // namespace

Result<std::string> CheckedEndpoint(std::string_view service, std::string endpoint) {
  if (endpoint.empty()) {
    return endpoint;
  }
  endpoint.erase(endpoint.find_last_not_of('/') + 1);
  const std::string scheme = text::LowerCase(endpoint.substr(0, endpoint.find("://")));
  const std::string rest = endpoint.substr(std::min(endpoint.size(), scheme.size() + 3));
  if ((scheme != "http" && scheme != "https") || !IsWord(rest, "-_.:[]/") || rest[0] == '/') {
    return Error{ErrorCode::kInvalidArgument,
                 "invalid endpoint of " + std::string(service) +
                     ": expected https://HOST[:PORT] or http://HOST[:PORT], without credentials"};
  }
  return scheme + "://" + rest;
}

std::string HostOf(std::string_view url) {
  const std::size_t scheme_end = url.find("://");
  url.remove_prefix(scheme_end == url.npos ? url.size() : scheme_end + 3);
  std::string_view host = url.substr(0, url.find_first_of("/?#"));
  if (const std::size_t colon = host.rfind(':');
      colon != host.npos && ParseNumber(host.substr(colon + 1))) {
    host = host.substr(0, colon);
  }
  return IsWord(host, "-_.:[]") ? text::LowerCase(host) : "";
}

bool IsLoopbackHost(const std::string& host) {
  in_addr address{};
  return host == "localhost" || host == "[::1]" ||
         (host.starts_with("127.") && ::inet_pton(AF_INET, host.c_str(), &address) == 1);
}

std::string BucketUrl::Describe() const {
  std::string text = "s3://" + bucket + "/" + prefix;
  text.pop_back();
  return text;
}

Result<StoreUrl> ParseStoreUrl(std::string_view url) {
  const std::optional<UrlParts> parts = SplitAtScheme(url);
  if (parts && parts->scheme == "s3") {
    return ParseBucketUrl(parts->rest);
  }
  if (parts && parts->scheme == "file") {
    return ParseFileUrl(parts->rest);
  }
  // A misspelled URL must not become a local directory that is mistaken for a bucket.
  const std::string path = text::LowerCase(text::Trim(url));
  if (parts || path.empty() || path.starts_with("s3:") || path.starts_with("file:") ||
      path.starts_with("s3//")) {
    return BadUrl("expected s3://BUCKET/PREFIX, file:///DIRECTORY or a path");
  }
  return StoreUrl(std::string(url));
}

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/settings.h"

#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"

namespace firn::s3 {
namespace {

Error BadSetting(std::string cause) { return {ErrorCode::kInvalidArgument, std::move(cause)}; }

std::string AwsEndpoint(std::string_view service, std::string_view region) {
  return std::string("https://")
      .append(service)
      .append(".")
      .append(region)
      .append(region.starts_with("cn-") ? ".amazonaws.com.cn" : ".amazonaws.com");
}

// A name with a dot does not match the wildcard in a server's certificate.
bool IsHostLabel(const std::string& bucket) {
  return IsWord(bucket, "-") && text::LowerCase(bucket) == bucket && bucket.size() < 64;
}

HttpOptions HttpOptionsOf(const S3Options& options, const Profile& profile) {
  const auto variable = [&](std::string_view name) {
    return FirstNonEmpty({profile.Variable(text::LowerCase(name)), profile.Variable(name)});
  };
  return {.timeout = options.timeout,
          .ca_bundle =
              profile.ExpandHome(FirstNonEmpty({options.ca_bundle, profile.Setting("ca_bundle")})),
          .http_proxy = profile.Variable("http_proxy"),  // Under CGI, a client sets HTTP_PROXY.
          .https_proxy = variable("HTTPS_PROXY"),
          .no_proxy = variable("NO_PROXY")};
}

Result<void> ResolveAddress(const Profile& profile, Settings& settings) {
  const StringMap& parameters = settings.url.parameters;
  S3Options& options = settings.options;
  options.region =
      FirstNonEmpty({ValueOf(parameters, "region"), options.region, profile.Variable("AWS_REGION"),
                     profile.Variable("AWS_DEFAULT_REGION"), profile.Key("region"), "us-east-1"});
  if (!IsRegion(options.region)) {
    return BadSetting("invalid region: expected a name such as eu-central-1");
  }
  FIRN_TRY_ASSIGN(options.endpoint,
                  CheckedEndpoint("S3", FirstNonEmpty({ValueOf(parameters, "endpoint"),
                                                       options.endpoint, profile.Endpoint("s3")})));
  FIRN_TRY_ASSIGN(settings.sts_endpoint, CheckedEndpoint("STS", profile.Endpoint("sts")));
  const bool is_aws = options.endpoint.empty();
  if (is_aws && settings.sts_endpoint.empty()) {
    settings.sts_endpoint = AwsEndpoint("sts", options.region);
  }
  const std::string addressing = FirstNonEmpty(
      {ValueOf(parameters, "addressing"), profile.Key("s3.addressing_style"), "auto"});
  if (addressing != "auto" && addressing != "path" && addressing != "virtual") {
    return BadSetting("invalid addressing style: use path, virtual or auto");
  }
  settings.is_virtual_host = addressing == "virtual" ||
                             (addressing == "auto" && is_aws && IsHostLabel(settings.url.bucket));
  return {};
}

}  // namespace

bool IsRegion(std::string_view name) { return IsWord(name, "-_") && name.size() < 64; }

std::string Settings::BucketAddress(std::string_view region) const {
  std::string address = options.endpoint.empty() ? AwsEndpoint("s3", region) : options.endpoint;
  return is_virtual_host ? address.insert(address.find("://") + 3, url.bucket + ".")
                         : address + "/" + url.bucket;
}

Result<Settings> ResolveSettings(BucketUrl url, const S3Options& options, Environment environment) {
  if (options.part_bytes < kPartBytesMin || options.part_bytes > kPartBytesMax) {
    return BadSetting("part_bytes must be between 5 MiB and 5 GiB");
  }
  if (options.max_attempts == 0 || options.timeout.count() <= 0 ||
      options.timeout > std::chrono::hours(24)) {
    return BadSetting("max_attempts must be at least 1, and timeout between 1 ms and 24 h");
  }
  Settings settings{std::move(url), options, std::move(environment)};
  const StringMap& parameters = settings.url.parameters;
  settings.options.profile = FirstNonEmpty({ValueOf(parameters, "profile"), options.profile});
  FIRN_TRY_ASSIGN(const Profile profile,
                  Profile::Load(settings.environment, settings.options.profile));
  FIRN_TRY(ResolveAddress(profile, settings));
  const std::string anonymous = FirstNonEmpty({ValueOf(parameters, "anonymous"), "false"});
  if (anonymous != "true" && anonymous != "false") {
    return BadSetting("invalid parameter anonymous: use true or false");
  }
  settings.is_anonymous = anonymous == "true";
  settings.sends_checksums =
      text::LowerCase(profile.Setting("request_checksum_calculation")) != "when_required";
  settings.http = HttpOptionsOf(options, profile);
  return settings;
}

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/settings.h"

#include <utility>

#include "base/check.h"
#include "base/text/ascii.h"

namespace firn::s3 {
namespace {

Error BadSetting(std::string cause) { return {ErrorCode::kInvalidArgument, std::move(cause)}; }

// A group of regions that has its own domains.
struct AwsPartition {
  std::string_view region_prefix;
  std::string_view domain;
  std::string_view dual_stack_domain;  // STS uses this domain, but S3 does not.
};

AwsPartition PartitionOf(std::string_view region) {
  constexpr AwsPartition kPartitions[] = {
      {"cn-", ".amazonaws.com.cn", ".api.amazonwebservices.com.cn"},
      {"eusc-", ".amazonaws.eu", ".api.amazonwebservices.eu"},
      {"us-iso-", ".c2s.ic.gov", ".api.aws.ic.gov"},
      {"us-isob-", ".sc2s.sgov.gov", ".api.aws.scloud"},
      {"eu-isoe-", ".cloud.adc-e.uk", ".api.cloud-aws.adc-e.uk"},
      {"us-isof-", ".csp.hci.ic.gov", ".api.aws.hci.ic.gov"}};
  for (const AwsPartition& partition : kPartitions) {
    if (region.starts_with(partition.region_prefix)) {
      return partition;
    }
  }
  return {"", ".amazonaws.com", ".api.aws"};
}

std::string AwsEndpoint(const Settings& settings, std::string_view service,
                        std::string_view region) {
  const bool is_sts = service == "sts";
  const AwsPartition partition = PartitionOf(region);
  const std::string_view domain =
      is_sts && settings.uses_dual_stack ? partition.dual_stack_domain : partition.domain;
  const bool is_always_fips = is_sts && !settings.uses_dual_stack && region.starts_with("us-gov-");
  return std::string("https://")
      .append(service)
      .append(settings.uses_fips && !is_always_fips ? "-fips" : "")
      .append(settings.uses_dual_stack && !is_sts ? ".dualstack." : ".")
      .append(region)
      .append(domain);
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
  settings.uses_fips = text::LowerCase(profile.Setting("use_fips_endpoint")) == "true";
  settings.uses_dual_stack = text::LowerCase(profile.Setting("use_dualstack_endpoint")) == "true";
  const bool is_aws = options.endpoint.empty();
  if (is_aws && settings.sts_endpoint.empty()) {
    settings.sts_endpoint = AwsEndpoint(settings, "sts", options.region);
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

Result<void> ResolveHeaders(Settings& settings) {
  const StringMap& parameters = settings.url.parameters;
  settings.owner = ValueOf(parameters, "owner");
  if (!settings.owner.empty() && !IsWord(settings.owner, "")) {
    return BadSetting("invalid parameter owner: expected an account ID such as 111122223333");
  }
  const std::string key = ValueOf(parameters, "sse-kms-key-id");
  const std::string kind =
      FirstNonEmpty({ValueOf(parameters, "sse"), key.empty() ? "" : "aws:kms"});
  if (kind.empty()) {
    return {};
  }
  if (kind != "AES256" && kind != "aws:kms" && kind != "aws:kms:dsse") {
    return BadSetting("invalid parameter sse: use AES256, aws:kms or aws:kms:dsse");
  }
  settings.sse_headers["x-amz-server-side-encryption"] = kind;
  if (!key.empty()) {
    if (kind == "AES256" || !IsWord(key, "-_.:/")) {
      return BadSetting(
          "invalid parameter sse-kms-key-id: expected an ID, alias or ARN, and sse=aws:kms");
    }
    if (!CanSignPrefixedHeaders()) {
      return BadSetting(
          "sse-kms-key-id needs libcurl 8.10 or later: upgrade it, or make that key "
          "the bucket's default and omit both sse parameters");
    }
    settings.sse_headers["x-amz-server-side-encryption-aws-kms-key-id"] = key;
  }
  return {};
}

}  // namespace

bool IsRegion(std::string_view name) { return IsWord(name, "-_") && name.size() < 64; }

std::string Settings::BucketAddress(std::string_view region) const {
  std::string address =
      options.endpoint.empty() ? AwsEndpoint(*this, "s3", region) : options.endpoint;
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
  FIRN_TRY(ResolveHeaders(settings));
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

std::optional<std::string> PlainHttpWarning(std::string_view url, Environment environment) {
  const Result<StoreUrl> parsed = ParseStoreUrl(url);
  const BucketUrl* bucket = parsed ? std::get_if<BucketUrl>(&*parsed) : nullptr;
  if (bucket == nullptr) {
    return std::nullopt;
  }
  const std::string endpoint =
      ResolveSettings(*bucket, {}, std::move(environment)).value_or(Settings()).options.endpoint;
  if (!endpoint.starts_with("http:") || IsLoopbackHost(HostOf(endpoint))) {
    return std::nullopt;
  }
  return endpoint + " has no TLS, so the network can read and change the requests: use https";
}

}  // namespace firn::s3

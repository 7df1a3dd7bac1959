// SPDX-License-Identifier: Apache-2.0
#include "cli/archive/reported_url.h"

#include <variant>

#include "archive/s3/store_url.h"
#include "archive/s3/text.h"
#include "base/check.h"

namespace firn::cli {
namespace {

// A profile that the URL names overrides the variables.
bool HasPermanentKeys(const s3::Profile& profile, bool uses_variables) {
  if (uses_variables && !profile.Variable("AWS_ACCESS_KEY_ID").empty()) {
    return profile.Variable("AWS_SESSION_TOKEN").empty();
  }
  for (const char* key :
       {"aws_session_token", "credential_process", "role_arn", "web_identity_token_file"}) {
    if (!profile.Key(key).empty()) {
      return false;
    }
  }
  return !profile.Key("aws_access_key_id").empty() &&
         profile.Variable("AWS_WEB_IDENTITY_TOKEN_FILE").empty();
}

}  // namespace

Result<void> CheckReportedUrl(const std::string& url, const s3::Environment& environment) {
  FIRN_TRY_ASSIGN(const s3::StoreUrl parsed, s3::ParseStoreUrl(url));
  const auto* const bucket = std::get_if<s3::BucketUrl>(&parsed);
  if (bucket == nullptr || s3::ValueOf(bucket->parameters, "anonymous") == "true") {
    return {};
  }
  const auto refusal = [&url](const std::string& reason) {
    return Error{ErrorCode::kInvalidArgument,
                 "a node reports the archive " + url + ", which " + reason +
                     ": if you trust that URL, pass it with --archive"};
  };
  FIRN_TRY_ASSIGN(const s3::Profile profile, s3::Profile::Load(environment, ""));
  const std::string named = s3::ValueOf(bucket->parameters, "profile");
  if (!named.empty() && named != profile.name()) {
    return refusal("would use your profile " + named);
  }
  FIRN_TRY_ASSIGN(const std::string endpoint,
                  s3::CheckedEndpoint("S3", s3::ValueOf(bucket->parameters, "endpoint")));
  if (endpoint.empty() || HasPermanentKeys(profile, named.empty()) ||
      endpoint == s3::CheckedEndpoint("S3", profile.Endpoint("s3")).value_or("")) {
    return {};
  }
  return refusal("could send a session token of yours to " + endpoint);
}

}  // namespace firn::cli

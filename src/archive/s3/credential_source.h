// SPDX-License-Identifier: Apache-2.0
//
// Where credentials come from. The first source that is configured wins: the options, the keys in
// variables, a web identity token in variables, the profile, and the container endpoint in
// variables. A profile that the URL or the options name overrides the keys and the token. Instance
// metadata is never consulted.
#pragma once

#include <chrono>
#include <functional>
#include <optional>
#include <string>
#include <string_view>

#include "archive/s3/http_client.h"
#include "archive/s3/settings.h"
#include "firn/result.h"

namespace firn::s3 {

struct Credentials {
  std::string access_key_id{};  // Empty for anonymous requests.
  std::string secret_access_key{};
  std::string session_token{};
  std::optional<std::chrono::seconds> expires_at{};  // Since the Unix epoch.

  friend bool operator==(const Credentials&, const Credentials&) = default;
};

using CredentialSource = std::function<Result<Credentials>()>;

// Reads the profile, but runs no process and makes no request. The source refers to the arguments.
Result<CredentialSource> FindCredentialSource(const Settings& settings, HttpClient& http);

// Returns the URL that ECS or EKS Pod Identity names, or an empty string. Without TLS, it must be
// on loopback or one of their agents' addresses.
Result<std::string> ContainerCredentialsUrl(const Profile& profile);

// These parse the answers of that URL, of a credential_process, and to AssumeRoleWithWebIdentity.
Result<Credentials> ParseContainerCredentials(std::string_view json);
Result<Credentials> ParseProcessCredentials(std::string_view json);
Result<Credentials> ParseStsCredentials(std::string_view xml);

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/credential_source.h"

#include <algorithm>
#include <array>
#include <nlohmann/json.hpp>
#include <utility>

#include "archive/s3/command_output.h"
#include "archive/s3/xml.h"
#include "archive/stores/objects.h"
#include "base/check.h"
#include "base/printable.h"
#include "base/text/ascii.h"
#include "base/text/timestamp.h"
#include "env/text_file.h"

namespace firn::s3 {
namespace {

Result<Credentials> FromOrigin(const std::string& origin, Result<Credentials> credentials) {
  if (credentials) {
    return credentials;
  }
  return Error{credentials.error().code,
               "credentials from " + origin + ": " + credentials.error().context};
}

// The key and the token become headers, which a line break would split.
Result<Credentials> CheckedCredentials(Credentials credentials,
                                       const std::string& expiration = {}) {
  if (credentials.access_key_id.empty() || credentials.secret_access_key.empty()) {
    return Error{ErrorCode::kInvalidArgument, "expected both an access key ID and a secret key"};
  }
  const auto is_visible = [](char c) { return c > ' ' && c <= '~'; };
  if (!std::ranges::all_of(credentials.access_key_id + credentials.session_token, is_visible)) {
    return Error{ErrorCode::kInvalidArgument,
                 "the access key ID or the session token has a space or a non-ASCII character"};
  }
  if (const auto time = text::ParseTimestamp(expiration)) {
    credentials.expires_at = std::chrono::floor<std::chrono::seconds>(*time);
  }
  if (!expiration.empty() && !credentials.expires_at) {
    return Error{ErrorCode::kInvalidArgument, "expected an Expiration like 2030-01-31T12:00:00Z"};
  }
  return credentials;
}

Result<Credentials> CredentialsOf(const nlohmann::json& object, const char* token_name) {
  const auto text = [&](const char* name) {
    const auto found = object.find(name);
    return found != object.end() && found->is_string() ? found->get<std::string>() : std::string();
  };
  return CheckedCredentials({text("AccessKeyId"), text("SecretAccessKey"), text(token_name)},
                            text("Expiration"));
}

Result<CredentialSource> FixedSource(const std::string& origin, Credentials keys) {
  FIRN_TRY_ASSIGN(keys, FromOrigin(origin, CheckedCredentials(std::move(keys))));
  return CredentialSource([keys] { return keys; });
}

struct WebIdentity {
  std::string token_file;
  std::string role;
  std::string session;
};

// The token file is read for each request, because its owner replaces it.
Result<Credentials> AssumeRole(const WebIdentity& identity, const std::string& endpoint,
                               HttpClient& http) {
  const Result<std::string> file = ReadTextFile(identity.token_file);
  if (!file) {
    return Error{ErrorCode::kIo, file.error().context};
  }
  const std::string token(text::Trim(*file));
  const std::string form =
      CanonicalQuery({{"Action", "AssumeRoleWithWebIdentity"},
                      {"RoleArn", identity.role},
                      {"RoleSessionName", FirstNonEmpty({identity.session, "firn"})},
                      {"Version", "2011-06-15"},
                      {"WebIdentityToken", token}});
  const ObjectContent body = ContentOf(form);
  FIRN_TRY_ASSIGN(const HttpResponse response,
                  http.Send({.method = "POST", .url = endpoint + "/", .body = &body}));
  if (response.status == 200) {
    return ParseStsCredentials(response.body);
  }
  const XmlElement error = ParseXml(response.body).value_or(XmlElement());
  const std::string code = error.TextOf("Code");
  const bool is_transient = response.status >= 500 || response.status == 429 ||
                            code == "Throttling" || code == "IDPCommunicationError" ||
                            code == "ExpiredTokenException";
  return Error{is_transient ? ErrorCode::kIo : ErrorCode::kInvalidArgument,
               "HTTP " + std::to_string(response.status) + " " +
                   Redacted(code + ": " + error.TextOf("Message"), {token})};
}

Result<CredentialSource> WebIdentitySource(const WebIdentity& identity, const Settings& settings,
                                           HttpClient& http) {
  if (identity.role.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "a web identity token needs a role: set AWS_ROLE_ARN or role_arn"};
  }
  if (settings.sts_endpoint.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "the bucket has its own endpoint, so a web identity token needs one too: set "
                 "AWS_ENDPOINT_URL_STS"};
  }
  return CredentialSource([identity, &settings, &http] {
    return FromOrigin(settings.sts_endpoint, AssumeRole(identity, settings.sts_endpoint, http));
  });
}

// Errors quote neither the URL nor the answer: on ECS, the path is the secret.
Result<Credentials> AskContainerAgent(const std::string& url, const Profile& profile,
                                      HttpClient& http) {
  std::string token = profile.Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN");
  if (const std::string path = profile.Variable("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE");
      !path.empty()) {
    const Result<std::string> file = ReadTextFile(path);
    if (!file) {
      return Error{ErrorCode::kIo, file.error().context};
    }
    token = text::Trim(*file);
  }
  if (std::ranges::any_of(token, [](unsigned char c) { return c < ' '; })) {
    return Error{ErrorCode::kInvalidArgument, "the authorization token has a control character"};
  }
  HttpRequest request{.url = url, .uses_proxy = false};
  if (!token.empty()) {
    request.headers["authorization"] = token;
  }
  FIRN_TRY_ASSIGN(const HttpResponse response, http.Send(request));
  if (response.status == 200) {
    return ParseContainerCredentials(response.body);
  }
  const bool is_transient = response.status >= 500 || response.status == 429;
  return Error{is_transient ? ErrorCode::kIo : ErrorCode::kInvalidArgument,
               "HTTP " + std::to_string(response.status) +
                   (is_transient ? "" : "; check the role of the task or the pod")};
}

Result<CredentialSource> ProfileSource(const Profile& profile, const Settings& settings,
                                       HttpClient& http) {
  const std::string origin = "profile \"" + Printable(profile.name()) + "\"";
  if (const std::string file = profile.Key("web_identity_token_file"); !file.empty()) {
    return WebIdentitySource(
        {profile.ExpandHome(file), profile.Key("role_arn"), profile.Key("role_session_name")},
        settings, http);
  }
  const Credentials keys{profile.Key("aws_access_key_id"), profile.Key("aws_secret_access_key"),
                         profile.Key("aws_session_token")};
  const std::string command = profile.Key("credential_process");
  // The keys beside a role are those of another identity. Keys or a process beside SSO settings
  // are used, although the AWS command line prefers SSO: login tools put them there for programs
  // that, like Firn, do not implement SSO.
  const bool uses_sso = !(profile.Key("sso_session") + profile.Key("sso_start_url")).empty();
  if (!profile.Key("role_arn").empty() || (uses_sso && command.empty() && keys == Credentials())) {
    return Error{ErrorCode::kInvalidArgument,
                 origin +
                     " assumes a role or uses SSO: use another profile, with "
                     "credential_process = aws configure export-credentials --profile " +
                     Printable(profile.name())};
  }
  if (keys != Credentials()) {
    return FixedSource(origin + " in " + profile.files(), keys);
  }
  if (command.empty()) {
    FIRN_TRY_ASSIGN(const std::string url, ContainerCredentialsUrl(profile));
    if (!url.empty()) {
      return CredentialSource([url, profile, &http] {
        return FromOrigin("the container endpoint at " + HostOf(url),
                          AskContainerAgent(url, profile, http));
      });
    }
    return Error{
        ErrorCode::kInvalidArgument,
        "no credentials: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or add them to " +
            origin + " in " + profile.files() + ". Instance metadata is not consulted"};
  }
  return CredentialSource([origin, command, &settings] {
    const auto output = CommandOutput(command, settings.environment, settings.options.timeout);
    return FromOrigin("the credential_process of " + origin,
                      output ? ParseProcessCredentials(*output) : output.error());
  });
}

}  // namespace

Result<Credentials> ParseProcessCredentials(std::string_view json) {
  const auto object = nlohmann::json::parse(json, nullptr, /*allow_exceptions=*/false);
  const auto version = object.find("Version");
  if (version == object.end() || *version != 1) {
    return Error{ErrorCode::kInvalidArgument, R"(expected a JSON object with "Version": 1)"};
  }
  return CredentialsOf(object, "SessionToken");
}

Result<Credentials> ParseContainerCredentials(std::string_view json) {
  return CredentialsOf(nlohmann::json::parse(json, nullptr, /*allow_exceptions=*/false), "Token");
}

Result<std::string> ContainerCredentialsUrl(const Profile& profile) {
  constexpr std::array kAgents = {"169.254.170.2", "169.254.170.23", "[fd00:ec2::23]"};
  const std::string path = profile.Variable("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI");
  if (path.starts_with('/')) {
    return std::string("http://") + kAgents.front() + path;
  }
  if (!path.empty()) {
    return Error{ErrorCode::kInvalidArgument,
                 "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI must start with a slash"};
  }
  std::string url = profile.Variable("AWS_CONTAINER_CREDENTIALS_FULL_URI");
  const std::string host = HostOf(url);
  const bool is_local = IsLoopbackHost(host) || std::ranges::find(kAgents, host) != kAgents.end();
  if (url.empty() || (url.starts_with("https://") && !host.empty()) ||
      (url.starts_with("http://") && is_local)) {
    return url;
  }
  return Error{ErrorCode::kInvalidArgument,
               "AWS_CONTAINER_CREDENTIALS_FULL_URI must use https, or http to loopback or to the "
               "agent of ECS or EKS"};
}

Result<Credentials> ParseStsCredentials(std::string_view xml) {
  const XmlElement answer = ParseXml(xml).value_or(XmlElement());
  const auto text = [&](const char* name) { return std::string(text::Trim(answer.TextOf(name))); };
  return CheckedCredentials({text("AccessKeyId"), text("SecretAccessKey"), text("SessionToken")},
                            text("Expiration"));
}

Result<CredentialSource> FindCredentialSource(const Settings& settings, HttpClient& http) {
  const S3Options& options = settings.options;
  if (settings.is_anonymous) {
    return CredentialSource([] { return Credentials(); });
  }
  if (const Credentials keys{options.access_key_id, options.secret_access_key,
                             options.session_token};
      keys != Credentials()) {
    return FixedSource("the options", keys);
  }
  FIRN_TRY_ASSIGN(const Profile profile, Profile::Load(settings.environment, options.profile));
  if (!options.profile.empty()) {
    return ProfileSource(profile, settings, http);
  }
  if (const Credentials keys{profile.Variable("AWS_ACCESS_KEY_ID"),
                             profile.Variable("AWS_SECRET_ACCESS_KEY"),
                             profile.Variable("AWS_SESSION_TOKEN")};
      !keys.access_key_id.empty() || !keys.secret_access_key.empty()) {
    return FixedSource("AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY", keys);
  }
  if (const std::string file = profile.Variable("AWS_WEB_IDENTITY_TOKEN_FILE"); !file.empty()) {
    return WebIdentitySource(
        {file, profile.Setting("role_arn"), profile.Setting("role_session_name")}, settings, http);
  }
  return ProfileSource(profile, settings, http);
}

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
#include "archive/s3/profile.h"

#include <unistd.h>

#include <algorithm>
#include <utility>

#include "base/check.h"
#include "base/printable.h"
#include "base/saved_text.h"
#include "base/text/ascii.h"
#include "env/text_file.h"

#if defined(__APPLE__)
extern "C" char** environ;  // No header declares it.
#endif

namespace firn::s3 {
namespace {

std::string_view Unquoted(std::string_view text) {
  const bool is_quoted =
      text.size() >= 2 && (text[0] == '"' || text[0] == '\'') && text.back() == text[0];
  return is_quoted ? text.substr(1, text.size() - 2) : text;
}

// Text that is pasted from a web page has no-break spaces.
std::string WithPlainSpaces(std::string_view line) {
  std::string plain;
  for (const char c : line) {
    if (c == '\xA0' && plain.ends_with('\xC2')) {
      plain.back() = ' ';
    } else {
      plain += c;
    }
  }
  return plain;
}

// Returns "profile dev" for `[ profile  "dev" ]`.
std::string IniSectionName(std::string_view line) {
  const std::string_view title = text::Trim(line.substr(1, line.find(']') - 1));
  const std::string_view kind = title.substr(0, title.find_first_of(" \t"));
  const std::string_view name = Unquoted(text::Trim(title.substr(kind.size())));
  return name.empty() ? std::string(kind) : std::string(kind).append(" ").append(name);
}

std::string_view IniValue(std::string_view key, std::string_view text) {
  if (key == "credential_process") {  // Its quotes and comments are the shell's.
    return text::Trim(text);
  }
  for (const std::string_view comment : {" #", " ;", "\t#", "\t;"}) {
    text = text.substr(0, text.find(comment));
  }
  return Unquoted(text::Trim(text));
}

// Tells "region = r" and "region:r" from the rest of a command, like "--role=x", an ARN or a URL.
bool LooksLikeSetting(std::string_view line) {
  const std::size_t separator = line.find_first_of("=:");
  return separator != line.npos && line[0] != '-' && !line.starts_with("arn:") &&
         !line.substr(separator).starts_with("://") &&
         IsWord(text::Trim(line.substr(0, separator)), "-_.");
}

// A line that is indented deeper than the preceding key has one of three meanings. Below a key
// without a value, such as "s3 =", it is a nested setting. Below a key with a value, it continues
// that value, as in the AWS command line. But if it looks like a setting, it is one: people indent
// by accident, and earlier releases have accepted that.
class IniParser {
 public:
  // Returns false if the line is malformed.
  bool Parse(std::string_view raw) {
    const std::string_view line = text::Trim(raw);
    if (line.empty() || line[0] == '#' || line[0] == ';') {
      return true;
    }
    if (line[0] == '[') {
      section_ = &file_[IniSectionName(line)];
      parent_.clear();
      last_value_ = nullptr;
      return line.find(']') != line.npos;
    }
    const std::size_t indent = raw.find(line[0]);
    const bool is_indented = last_value_ != nullptr && indent > last_indent_;
    if (is_indented && parent_.empty() && !LooksLikeSetting(line)) {
      last_value_->append(" ").append(line);  // A line break would end a shell command.
      return true;
    }
    const std::size_t separator = line.find_first_of("=:");
    const std::string key = text::LowerCase(text::Trim(line.substr(0, separator)));
    if (section_ == nullptr || separator == line.npos || !IsWord(key, "-_.")) {
      return false;
    }
    const std::string_view value = IniValue(key, line.substr(separator + 1));
    if (is_indented && !parent_.empty()) {
      (*section_)[parent_ + key] = value;
    } else {
      last_value_ = &(*section_)[key];
      *last_value_ = value;
      parent_ = value.empty() ? key + "." : "";
      last_indent_ = indent;
    }
    return true;
  }

  IniFile TakeFile() { return std::move(file_); }

 private:
  IniFile file_;
  StringMap* section_ = nullptr;
  // These describe the section's latest key that is not nested.
  std::string* last_value_ = nullptr;
  std::size_t last_indent_ = 0;
  std::string parent_;  // The prefix of its nested keys, or empty if it has a value.
};

std::string AwsVariableOf(std::string_view key) { return "AWS_" + text::UpperCase(key); }

}  // namespace

Environment ProcessEnvironment() {
  Environment environment;
  for (char** entry = environ; entry != nullptr && *entry != nullptr; ++entry) {
    const std::string_view text = *entry;
    if (const std::size_t equals = text.find('='); equals != text.npos) {
      environment.emplace(text.substr(0, equals), text.substr(equals + 1));
    }
  }
  return environment;
}

Result<IniFile> ParseIni(std::string_view text) {
  IniParser parser;
  for (std::size_t number = 1; !text.empty(); ++number) {
    const std::string_view line = text.substr(0, text.find_first_of("\r\n"));
    if (!parser.Parse(WithPlainSpaces(line))) {
      return Error{
          ErrorCode::kInvalidArgument,
          "line " + std::to_string(number) + ": expected [PROFILE], or NAME = VALUE below one"};
    }
    text.remove_prefix(line.size());
    text.remove_prefix(text.starts_with("\r\n") ? 2 : std::min<std::size_t>(1, text.size()));
  }
  return parser.TakeFile();
}

Result<IniFile> Profile::Read(std::string_view variable, const std::string& usual_path) {
  const std::string named = Variable(variable);
  const std::string path = ExpandHome(named.empty() ? usual_path : named);
  files_.append(files_.empty() ? "" : " or ").append(path);
  const Result<std::string> bytes = path.starts_with("~/") ? std::string() : ReadSavedBytes(path);
  if (!bytes) {
    // A service often may not enter its home directory, and needs nothing from it.
    const ErrorCode code = bytes.error().code;
    const bool is_optional =
        code == ErrorCode::kNotFound || (named.empty() && code != ErrorCode::kNoSpace);
    return is_optional ? Result<IniFile>(IniFile()) : bytes.error();
  }
  FIRN_TRY_ASSIGN(const std::string text, DecodeSavedText(*bytes, path));
  Result<IniFile> file = ParseIni(text);
  if (!file) {
    return Error{file.error().code, path + ": " + file.error().context};
  }
  return file;
}

Result<Profile> Profile::Load(const Environment& environment, const std::string& name) {
  Profile profile;
  profile.environment_ = environment;
  profile.name_ = FirstNonEmpty(
      {name, profile.Variable("AWS_PROFILE"), profile.Variable("AWS_DEFAULT_PROFILE"), "default"});
  FIRN_TRY_ASSIGN(IniFile secrets,
                  profile.Read("AWS_SHARED_CREDENTIALS_FILE", "~/.aws/credentials"));
  FIRN_TRY_ASSIGN(IniFile config, profile.Read("AWS_CONFIG_FILE", "~/.aws/config"));
  const std::string title = "profile " + profile.name_;
  const bool is_default = profile.name_ == "default";
  if (!is_default && !secrets.contains(profile.name_) && !config.contains(title)) {
    return Error{ErrorCode::kInvalidArgument,
                 "no profile \"" + Printable(profile.name_) + "\" in " + profile.files_};
  }
  profile.keys_ = std::move(secrets[profile.name_]);  // A merge keeps existing keys.
  const bool has_keys_in_secrets = profile.keys_.contains("aws_access_key_id");
  profile.keys_.merge(config[title]);
  if (is_default) {
    profile.keys_.merge(config["default"]);
  }
  // The AWS command line ranks a process below the keys of the credentials file, but above those of
  // the config file.
  if (!has_keys_in_secrets && !profile.Key("credential_process").empty()) {
    for (const char* key : {"aws_access_key_id", "aws_secret_access_key", "aws_session_token"}) {
      profile.keys_.erase(key);
    }
  }
  profile.services_ = std::move(config["services " + profile.Key("services")]);
  return profile;
}

// A variable that is filled from a file often ends with a newline.
std::string Profile::Variable(std::string_view name) const {
  return std::string(text::Trim(ValueOf(environment_, name)));
}

std::string Profile::Setting(std::string_view name) const {
  return FirstNonEmpty({Variable(AwsVariableOf(name)), Key(name)});
}

std::string Profile::Endpoint(std::string_view service) const {
  if (text::LowerCase(Setting("ignore_configured_endpoint_urls")) == "true") {
    return {};
  }
  const std::string name(service);
  return FirstNonEmpty({Variable(AwsVariableOf("endpoint_url_" + name)),
                        Variable("AWS_ENDPOINT_URL"), ValueOf(services_, name + ".endpoint_url"),
                        Key(name + ".endpoint_url"), Key("endpoint_url")});
}

std::string Profile::ExpandHome(const std::string& path) const {
  const std::string home = Variable("HOME");
  return path.starts_with("~/") && !home.empty() ? home + path.substr(1) : path;
}

}  // namespace firn::s3

// SPDX-License-Identifier: Apache-2.0
//
// The settings of the AWS command line: its variables, and one profile of its two files.
#pragma once

#include <map>
#include <string>
#include <string_view>

#include "archive/s3/text.h"
#include "firn/result.h"

namespace firn::s3 {

using Environment = StringMap;
Environment ProcessEnvironment();

// Maps each section of a file to its settings. Keys are in lower case, and one that is indented
// under "s3 =" starts with "s3.".
using IniFile = std::map<std::string, StringMap>;
// An error names the line, but does not quote it.
Result<IniFile> ParseIni(std::string_view text);

class Profile {
 public:
  // Reads the profile `name`, which must exist. Without one, reads AWS_PROFILE or "default".
  static Result<Profile> Load(const Environment& environment, const std::string& name);

  // Both return an empty string for what is not set.
  std::string Variable(std::string_view name) const;
  std::string Key(std::string_view name) const { return ValueOf(keys_, name); }
  // Returns the key, unless the matching variable overrides it: AWS_REGION for "region".
  std::string Setting(std::string_view name) const;
  std::string Endpoint(std::string_view service) const;  // The service is "s3" or "sts".
  std::string ExpandHome(const std::string& path) const;

  const std::string& name() const { return name_; }
  const std::string& files() const { return files_; }  // Names both files in errors.

 private:
  Result<IniFile> Read(std::string_view variable, const std::string& usual_path);

  Environment environment_;
  std::string name_;
  std::string files_;
  StringMap keys_;
  StringMap services_;
};

}  // namespace firn::s3

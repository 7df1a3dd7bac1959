// SPDX-License-Identifier: Apache-2.0
//
// Declares commands on top of CLI11. Declaring an argument returns a reference to its value, which
// lives as long as the CommandLine, so a command's flags and action stand together:
//
//   const Command verify = firn.Add("verify", "Verify a database", kVerifyHelp);
//   const auto& directory = verify.Required("DIR", "Database directory");
//   verify.Run([&] { return Verify(directory); });
#pragma once

#include <CLI/CLI.hpp>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/exit_code.h"
#include "firn/result.h"

namespace firn::cli {

struct CommandLine {
  // Parses the arguments after the program name, runs the command and returns its exit code. Fails
  // for an unknown command or a misspelled option. CLI11 throws on other usage errors and --help.
  Result<int> Run(std::vector<std::string> arguments);

  CLI::App app{"Firn, an ordered key-value store", "firn"};
  std::vector<std::shared_ptr<void>> values;  // Owns the values of all arguments.
  int exit_code = kOk;
};

// A copyable handle to the program or one of its subcommands.
class Command {
 public:
  explicit Command(CommandLine& line) : line_(&line), app_(&line.app) {}

  // Adds a subcommand. Without a `footer`, its help ends with this command's footer.
  Command Add(const std::string& name, const std::string& summary,
              const std::string& footer = "") const;

  // Allocates a value for options that are declared through app().
  template <typename T>
  T& New(T initial = {}) const {
    return *static_cast<T*>(
        line_->values.emplace_back(std::make_shared<T>(std::move(initial))).get());
  }

  // A name without dashes declares a positional argument. The help shows a non-empty default.
  template <typename T = std::string>
  T& Option(const std::string& name, const std::string& help, const T& initial = {},
            const CLI::Validator& check = {}) const {
    T& value = New(initial);
    CLI::Option* option = app_->add_option(name, value, help)->check(check);
    if (initial != T{}) {
      option->capture_default_str();
    }
    return value;
  }

  template <typename T = std::string>
  T& Required(const std::string& name, const std::string& help) const {
    T& value = New<T>();
    app_->add_option(name, value, help)->required();
    return value;
  }

  const bool& Flag(const std::string& name, const std::string& help) const;

  // Sets the action, which returns the exit code. An Error is reported by Fail.
  void Run(std::function<Result<int>()> action) const;

  // Whether the argument was given, possibly with an empty value.
  bool Has(const std::string& name) const { return app_->count(name) > 0; }
  CLI::App& app() const { return *app_; }
  const std::string& name() const { return name_; }  // Such as "etcd import".

 private:
  CommandLine* line_;
  CLI::App* app_;
  std::string name_;
};

// Declares an option that rejects negative numbers. CLI11 would parse -1 as the largest value.
const std::uint64_t& UnsignedOption(const Command& command, const char* name, const char* help);

// Makes a non-empty environment variable the default of an option. CLI11's own support would apply
// it to commands that were not invoked, too.
void DefaultFromEnvironment(const char* variable, std::string& value);

}  // namespace firn::cli

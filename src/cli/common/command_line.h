// SPDX-License-Identifier: Apache-2.0
//
// Declares commands and their arguments. CLI11 parses them, and only command_line.cc compiles it.
// Declaring an argument returns a reference to its value, which lives as long as the CommandLine,
// so a command's flags and action stand together:
//
//   const Command verify = firn.Add("verify", "Verify a database", kVerifyHelp);
//   const auto& directory = verify.Required("DIR", "Database directory");
//   verify.Run([&] { return Verify(directory); });
#pragma once

#include <chrono>
#include <cstdint>
#include <functional>
#include <initializer_list>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "cli/common/exit_code.h"
#include "firn/result.h"

namespace CLI {  // NOLINT(readability-identifier-naming): CLI11's name.
class App;
class Option;
}  // namespace CLI

namespace firn::cli {

// A condition on the value of an argument. The default accepts every value.
struct ValueCheck {
  // The same check, but the help does not mention it.
  ValueCheck Unlisted() const { return {.error_of = error_of}; }

  std::function<std::string(const std::string&)> error_of{};  // Returns "" for a valid value.
  std::string description{};
};

// Both bounds are inclusive. T is int, std::uint32_t, std::uint64_t or double.
template <typename T>
ValueCheck InRange(T min, T max);
ValueCheck NonNegative();
ValueCheck OneOf(const std::vector<std::string>& words);
ValueCheck ExistingDirectory();

// A copyable handle to a flag, an option or a positional argument.
class Argument {
 public:
  explicit Argument(CLI::Option& option) : option_(&option) {}

  Argument Required() const;
  Argument Check(const ValueCheck& check) const;
  // The others must have been declared.
  Argument Excludes(std::initializer_list<const char*> names) const;
  Argument CommaSeparated() const;
  // The option counts `unit`s, and also accepts a duration such as "1h30m".
  Argument Duration(std::chrono::milliseconds unit = std::chrono::seconds(1)) const;
  // The option may be given without a value, which then is `value`.
  Argument ImplicitValue(const std::string& value) const;

  // These change only the help.
  Argument Help(const std::string& text) const;
  Argument ShowDefault() const;
  Argument HideFromHelp() const;
  Argument Placeholder(const std::string& text) const;  // Replaces the type and the default.

  // The rest is for the command's action.
  std::string text() const;
  // Makes Command::Has return false.
  void Forget() const;

 private:
  CLI::Option* option_;
};

// A section in the help's list of commands.
struct CommandGroup {
  const char* title;
  const char* names;  // Separated by spaces.
};

struct CommandLineState;

// A copyable handle to the program or one of its subcommands.
class Command {
 public:
  explicit Command(CommandLineState& line);

  // Adds a subcommand. Without a `footer`, its help ends with this command's footer.
  Command Add(const std::string& name, const std::string& summary,
              const std::string& footer = "") const;

  // Allocates a value that lives as long as the CommandLine.
  template <typename T>
  T& New(T initial = {}) const {
    T* const value = new T(std::move(initial));
    Own(value, [](void* owned) { delete static_cast<T*>(owned); });
    return *value;
  }

  // Declares an argument that is parsed into `value`. A name without dashes is positional. A bool
  // is a flag, and a vector a repeatable option. command_line.cc lists the supported types.
  template <typename T>
  Argument Bind(const std::string& name, T& value, const std::string& help) const;
  // Declares an option whose value is read with Argument::text.
  Argument Unbound(const std::string& name, const std::string& help) const;

  // These bind a new value. The help shows a non-empty default.
  template <typename T = std::string>
  T& Option(const std::string& name, const std::string& help, const T& initial = {},
            const ValueCheck& check = {}) const {
    T& value = New(initial);
    const Argument option = Bind(name, value, help).Check(check);
    if (initial != T{}) {
      option.ShowDefault();
    }
    return value;
  }

  template <typename T = std::string>
  T& Required(const std::string& name, const std::string& help) const {
    T& value = New<T>();
    Bind(name, value, help).Required();
    return value;
  }

  const bool& Flag(const std::string& name, const std::string& help) const;

  // Both require a declared argument.
  Argument argument(const std::string& name) const;
  void RemoveArgument(const std::string& name) const;

  // Leaves all arguments, even --help, to unparsed_arguments().
  void LeaveArgumentsUnparsed() const;
  std::vector<std::string> unparsed_arguments() const;

  void AddVersionFlag(const std::string& version) const;
  void SetFooter(const std::string& footer) const;
  // Makes the help list the options declared so far after all later ones, which are more specific.
  void ListOptionsLast() const;
  // Must follow the last Add. `groups` must outlive the CommandLine.
  void GroupSubcommands(std::span<const CommandGroup> groups) const;
  std::string HelpText() const;

  // Sets the action, which returns the exit code. An Error is reported by Fail.
  void Run(std::function<Result<int>()> action) const;

  // Whether the argument was given, possibly with an empty value.
  bool Has(const std::string& name) const;
  const std::string& name() const { return name_; }  // Such as "etcd import".

 private:
  void Own(void* value, void (*destroy)(void*)) const;

  CommandLineState* line_;
  CLI::App* app_;
  std::string name_;
};

class CommandLine {
 public:
  CommandLine();
  ~CommandLine();

  Command program() { return Command(*state_); }

  // Parses the arguments after the program name, runs the command or prints the requested help, and
  // returns the exit code. An Error is a usage error.
  Result<int> Run(std::vector<std::string> arguments);

 private:
  const std::unique_ptr<CommandLineState> state_;
};

// Declares a directory that is given either as the word DIR or with --data. Command::Has takes
// both names.
std::string& DirectoryArgument(const Command& command, const char* help, bool is_required = true);

// Declares an option that rejects negative numbers. CLI11 would parse -1 as the largest value.
const std::uint64_t& UnsignedOption(const Command& command, const char* name, const char* help);

// Makes a non-empty environment variable the default of an option. CLI11's own support would apply
// it to commands that were not invoked, too.
void DefaultFromEnvironment(const char* variable, std::string& value);

}  // namespace firn::cli

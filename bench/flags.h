// SPDX-License-Identifier: Apache-2.0
//
// Command-line parsing, for the compiled benchmarks.
#pragma once

#include <CLI/CLI.hpp>

#include "system.h"

namespace firn::bench {

class Flags : public CLI::App {
 public:
  Flags(const char* program, const char* summary, const char* examples) : App(summary, program) {
    footer(examples);
  }

  // Adds an option whose default is the current value. Vectors take comma-separated lists.
  template <typename Value>
  void Add(const char* flag, Value& value, const char* text, const CLI::Validator& check = {}) {
    CLI::Option* const option = add_option(flag, value, text)->check(check);
    option->delimiter(option->get_expected_max() > 1 ? ',' : '\0');
    if (value != Value()) {
      option->capture_default_str();
    }
  }

  // Overrides the default of an option that the user did not set.
  template <typename Value>
  void SetDefault(const char* flag, Value& value, const std::type_identity_t<Value>& preset) const {
    value = count(flag) == 0 ? preset : value;
  }

  // Returns false after printing the help text. Throws UsageError.
  bool Parse(const Strings& arguments) {
    try {
      parse(Strings(arguments.rbegin(), arguments.rend()));
      return true;
    } catch (const CLI::CallForHelp&) {
      std::fputs(help().c_str(), stdout);
      return false;
    } catch (const CLI::ParseError& error) {
      throw UsageError(error.what());
    }
  }
};

}  // namespace firn::bench

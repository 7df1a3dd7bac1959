// SPDX-License-Identifier: Apache-2.0
#include "cli/common/command_line.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/edit_distance.h"
#include "cli/common/error_report.h"

namespace firn::cli {

namespace {

// Commands whose arguments are arbitrary text.
constexpr std::array<std::string_view, 6> kKeyCommands = {"get", "put",  "del",
                                                          "cas", "scan", "count"};

// Names that other tools use for our commands.
constexpr std::pair<std::string_view, std::string_view> kSynonyms[] = {
    {"delete", "del"}, {"remove", "del"}, {"rm", "del"},   {"unset", "del"},
    {"set", "put"},    {"write", "put"},  {"read", "get"}, {"cat", "get"},
    {"list", "scan"},  {"ls", "scan"},    {"keys", "scan"}};

Error UsageError(const std::string& what) { return {ErrorCode::kInvalidArgument, what}; }

bool HasDash(std::string_view word) { return word.size() > 1 && word.front() == '-'; }

// Returns "--file" for "--file=photo.jpg".
std::string_view OptionName(std::string_view word) { return word.substr(0, word.find('=')); }

std::string_view WithoutDashes(std::string_view name) {
  return name.substr(std::min(name.find_first_not_of('-'), name.size()));
}

bool IsSimilar(std::string_view word, std::string_view known) {
  return 2 * EditDistance(word, known) < std::max(word.size(), known.size());
}

// True for "-x", "--fiel=a" and "--2fa"; false for "-5", "- item", "-a b" and "-----BEGIN".
bool HasShapeOfOption(std::string_view word) {
  const std::string_view name = OptionName(word);
  const std::string_view rest = WithoutDashes(name);
  const std::size_t dashes = name.size() - rest.size();
  if (dashes == 0 || dashes > 2 || rest.empty() ||
      rest.find_first_of(" \t\r\n") != std::string_view::npos) {
    return false;
  }
  const auto first = static_cast<unsigned char>(rest.front());
  return std::isalpha(first) != 0 || (dashes == 2 && (std::isdigit(first) != 0 || first >= 0x80));
}

// Suggests a similar option of this command, or another command that has the option.
std::string SuggestOption(const CLI::App& app, const CLI::App& command, std::string_view name) {
  const std::string_view word = WithoutDashes(name);
  for (const CLI::Option* option : command.get_options()) {
    for (const std::string& known : option->get_lnames()) {
      if (IsSimilar(word, known)) {
        return " (did you mean --" + known + "?)";
      }
    }
  }
  for (const CLI::App* other : app.get_subcommands({})) {
    if (other->get_option_no_throw(std::string(name)) != nullptr) {
      return " (it belongs to 'firn " + other->get_name() + "')";
    }
  }
  return "";
}

// Keys and values are arbitrary text, such as "-5" or a certificate, which CLI11 would mistake for
// unknown options. Accepts such a word if an argument is expected and it cannot be meant as an
// option.
Result<void> CheckPositional(const CLI::App& app, const CLI::App& command, const std::string& word,
                             std::size_t position) {
  const bool is_expected =
      position <
      command.get_options([](const CLI::Option* option) { return option->get_positional(); })
          .size();
  if (HasDash(word)) {
    const std::string hint = SuggestOption(app, command, OptionName(word));
    if (HasShapeOfOption(word) || !hint.empty() || !is_expected) {
      return UsageError("unknown option " + std::string(OptionName(word)) + hint +
                        "; put -- before a key or value that starts with a dash");
    }
  }
  return is_expected ? Result<void>() : UsageError("unexpected argument: " + word);
}

// Returns the command and its options, then "--", then the keys and values.
Result<std::vector<std::string>> MovePositionalsLast(const CLI::App& app, const CLI::App& command,
                                                     const std::vector<std::string>& words) {
  std::vector<std::string> options{words.front()};
  std::vector<std::string> positionals;
  for (auto word = words.begin() + 1; word != words.end(); ++word) {
    if (*word == "--") {
      positionals.insert(positionals.end(), word + 1, words.end());
      break;  // CLI11 reports any surplus.
    }
    const std::string name(OptionName(*word));
    const CLI::Option* option = HasDash(*word) ? command.get_option_no_throw(name) : nullptr;
    if (option == nullptr) {
      FIRN_TRY(CheckPositional(app, command, *word, positionals.size()));
      positionals.push_back(*word);
    } else if (option->get_items_expected_max() == 0) {
      options.push_back(*word);
    } else if (name != *word) {
      // Split "--if-value=", because CLI11 would take the next word as its value.
      options.insert(options.end(), {name, word->substr(name.size() + 1)});
    } else if (++word != words.end()) {
      options.insert(options.end(), {name, *word});
    } else {
      return UsageError("option " + name + " requires a value");
    }
  }
  if (!positionals.empty()) {
    options.emplace_back("--");
    options.insert(options.end(), positionals.begin(), positionals.end());
  }
  return options;
}

// CLI11 takes any next word as an option's value, so "--data --check" and "--data= --check" would
// create a directory "--check". Rejects the first, and gives the second an empty value.
Result<std::vector<std::string>> SeparateValues(const CLI::App& app,
                                                std::vector<std::string> words) {
  const CLI::App* command = &app;
  const CLI::Option* awaiting = nullptr;
  for (std::size_t i = 0; i < words.size() && words[i] != "--"; ++i) {
    const std::string word = words[i];
    const std::string name(OptionName(word));
    const CLI::Option* option = HasDash(word) ? command->get_option_no_throw(name) : nullptr;
    if (option != nullptr && awaiting != nullptr) {
      return UsageError("option " + awaiting->get_name() + " requires a value");
    }
    const bool takes_value = option != nullptr && option->get_items_expected_min() > 0;
    awaiting = takes_value && word == name ? option : nullptr;
    if (takes_value && word == name + "=") {
      words[i] = name;
      words.emplace(words.begin() + static_cast<std::ptrdiff_t>(++i));
    }
    const auto inner =
        command->get_subcommands([&](const CLI::App* each) { return each->get_name() == word; });
    command = inner.empty() ? command : inner.front();
  }
  return words;
}

// Suggests a similar command if `word` is unknown.
Result<const CLI::App*> FindCommand(const CLI::App& app, const std::string& word) {
  std::string nearest;
  for (const auto& [other, name] : kSynonyms) {
    nearest = other == word ? name : nearest;
  }
  for (const CLI::App* command : app.get_subcommands({})) {
    if (command->get_name() == word) {
      return command;
    }
    if (nearest.empty() && IsSimilar(word, command->get_name())) {
      nearest = command->get_name();
    }
  }
  return UsageError("unknown command '" + word + "'" +
                    (nearest.empty() ? "" : "; did you mean '" + nearest + "'?"));
}

}  // namespace

Result<int> CommandLine::Run(std::vector<std::string> arguments) {
  if (!arguments.empty() && !arguments.front().empty() && !arguments.front().starts_with('-')) {
    FIRN_TRY_ASSIGN(const CLI::App* command, FindCommand(app, arguments.front()));
    if (std::ranges::count(kKeyCommands, arguments.front()) > 0) {
      FIRN_TRY_ASSIGN(arguments, MovePositionalsLast(app, *command, arguments));
    } else {
      FIRN_TRY_ASSIGN(arguments, SeparateValues(app, arguments));
    }
  }
  std::ranges::reverse(arguments);  // CLI11 consumes them from the back.
  app.parse(std::move(arguments));
  return exit_code;
}

Command Command::Add(const std::string& name, const std::string& summary,
                     const std::string& footer) const {
  Command child = *this;
  child.app_ = app_->require_subcommand(1)->add_subcommand(name, summary);
  child.name_ += name_.empty() ? name : " " + name;
  if (!footer.empty()) {
    child.app_->footer(footer);
  }
  return child;
}

const bool& Command::Flag(const std::string& name, const std::string& help) const {
  bool& value = New(false);
  app_->add_flag(name, value, help);
  return value;
}

void Command::Run(std::function<Result<int>()> action) const {
  app_->callback([line = line_, name = name_, action = std::move(action)] {
    const Result<int> exit_code = action();
    line->exit_code = exit_code ? *exit_code : Fail(name, exit_code.error());
  });
}

void DefaultFromEnvironment(const char* variable, std::string& value) {
  if (const char* text = std::getenv(variable); text != nullptr && *text != '\0') {
    value = text;
  }
}

const std::uint64_t& UnsignedOption(const Command& command, const char* name, const char* help) {
  const auto check = [](const std::string& text) {
    return text.starts_with('-') ? "must not be negative, got " + text : "";
  };
  return command.Option<std::uint64_t>(name, help, 0, CLI::Validator(check, ""));
}

}  // namespace firn::cli

// SPDX-License-Identifier: Apache-2.0
#include "cli/client_words.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <string_view>
#include <utility>

#include "base/check.h"
#include "base/text.h"

namespace firn::cli {
namespace {

// Commands whose arguments are arbitrary text.
constexpr std::array<std::string_view, 5> kVerbsOnText = {"get", "put", "del", "cas", "scan"};

// Names that other tools use for our commands.
constexpr std::pair<std::string_view, std::string_view> kOtherNames[] = {
    {"delete", "del"}, {"remove", "del"}, {"rm", "del"},   {"unset", "del"},
    {"set", "put"},    {"write", "put"},  {"read", "get"}, {"cat", "get"},
    {"list", "scan"},  {"ls", "scan"},    {"keys", "scan"}};

Error NotUnderstood(const std::string& what) { return {ErrorCode::kInvalidArgument, what}; }

// Returns "--file" for "--file=photo.jpg".
std::string_view NameIn(std::string_view word) { return word.substr(0, word.find('=')); }

std::string_view WithoutDashes(std::string_view name) {
  return name.substr(std::min(name.find_first_not_of('-'), name.size()));
}

bool IsAlike(std::string_view word, std::string_view known) {
  return 2 * EditDistance(word, known) < std::max(word.size(), known.size());
}

// Suggests a similar option of this command, or another command that has the option.
std::string MeantBy(const CLI::App& app, const CLI::App& verb, std::string_view name) {
  const std::string_view word = WithoutDashes(name);
  for (const CLI::Option* option : verb.get_options()) {
    for (const std::string& known : option->get_lnames()) {
      if (IsAlike(word, known)) {
        return "the nearest is --" + known;
      }
    }
  }
  for (const CLI::App* other : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (other->get_option_no_throw(std::string(name)) != nullptr) {
      return "firn " + other->get_name() + " has it";
    }
  }
  return "";
}

// Separates one command's options from its positional arguments.
class VerbWords {
 public:
  VerbWords(const CLI::App& app, const CLI::App& verb) : app_(app), verb_(verb) {}

  // The options, then "--", then keys and values.
  Result<std::vector<std::string>> Arrange(const std::vector<std::string>& words) {
    options_.push_back(words.front());
    for (std::size_t at = 1; at < words.size(); ++at) {
      if (words[at] == "--") {
        texts_.insert(texts_.end(), words.begin() + static_cast<std::ptrdiff_t>(at) + 1,
                      words.end());
        break;  // CLI11 reports any surplus.
      }
      if (const CLI::Option* option = OptionOf(words[at])) {
        FIRN_TRY(TakeOption(*option, words, at));
      } else {
        FIRN_TRY(TakeText(words[at]));
      }
    }
    if (!texts_.empty()) {
      options_.emplace_back("--");
      options_.insert(options_.end(), texts_.begin(), texts_.end());
    }
    return std::move(options_);
  }

 private:
  static bool HasDash(const std::string& word) { return word.size() > 1 && word.front() == '-'; }

  const CLI::Option* OptionOf(const std::string& word) const {
    return HasDash(word) ? verb_.get_option_no_throw(std::string(NameIn(word))) : nullptr;
  }

  // Consumes an option and its value, advancing `at` if the value is the next word. Splits
  // "--if-value=", because CLI11 would take the next word as its value.
  Result<void> TakeOption(const CLI::Option& option, const std::vector<std::string>& words,
                          std::size_t& at) {
    const std::string& word = words[at];
    const std::string_view name = NameIn(word);
    const bool takes_value = option.get_items_expected_max() > 0;
    if (takes_value && name.size() < word.size()) {
      options_.emplace_back(name);
      options_.push_back(word.substr(name.size() + 1));
      return {};
    }
    options_.push_back(word);
    if (!takes_value) {
      return {};
    }
    if (++at == words.size()) {
      return NotUnderstood(word + ": 1 required " + option.get_type_name() + " missing");
    }
    options_.push_back(words[at]);
    return {};
  }

  Result<void> TakeText(const std::string& word) {
    if (HasDash(word)) {
      const std::string_view name = NameIn(word);
      const std::string meant = MeantBy(app_, verb_, name);
      if (!meant.empty() || texts_.size() >= TextsWanted()) {
        return NotUnderstood("there is no option " + std::string(name) +
                             (meant.empty() ? "" : "; " + meant) +
                             "; before a key or value that begins with a dash write --");
      }
    }
    if (texts_.size() >= TextsWanted()) {
      return NotUnderstood("The following argument was not expected: " + word);
    }
    texts_.push_back(word);
    return {};
  }

  std::size_t TextsWanted() const {
    const auto options = verb_.get_options();
    return static_cast<std::size_t>(
        std::count_if(options.begin(), options.end(),
                      [](const CLI::Option* option) { return option->get_positional(); }));
  }

  const CLI::App& app_;
  const CLI::App& verb_;
  std::vector<std::string> options_;
  std::vector<std::string> texts_;
};

const CLI::App* FindVerb(const CLI::App& app, const std::string& name) {
  const auto found =
      app.get_subcommands([&name](const CLI::App* verb) { return verb->get_name() == name; });
  return found.empty() ? nullptr : found.front();
}

// Suggests a similar command if `word` is unknown.
Result<void> CheckVerb(const CLI::App& app, const std::string& word) {
  if (word.empty() || word.front() == '-' || FindVerb(app, word) != nullptr) {
    return {};
  }
  std::string nearest;
  for (const auto& [other, name] : kOtherNames) {
    nearest = other == word ? name : nearest;
  }
  for (const CLI::App* verb : app.get_subcommands([](const CLI::App*) { return true; })) {
    if (nearest.empty() && IsAlike(word, verb->get_name())) {
      nearest = verb->get_name();
    }
  }
  return NotUnderstood("there is no verb '" + word + "'" +
                       (nearest.empty() ? "" : "; the nearest is '" + nearest + "'"));
}

}  // namespace

Result<std::vector<std::string>> ArrangeWords(const CLI::App& app, std::vector<std::string> words) {
  if (!words.empty()) {
    FIRN_TRY(CheckVerb(app, words.front()));
    if (std::find(kVerbsOnText.begin(), kVerbsOnText.end(), words.front()) != kVerbsOnText.end()) {
      FIRN_TRY_ASSIGN(words, VerbWords(app, *FindVerb(app, words.front())).Arrange(words));
    }
  }
  std::reverse(words.begin(), words.end());  // CLI11 consumes them from the back.
  return words;
}

}  // namespace firn::cli

// SPDX-License-Identifier: Apache-2.0
#include "cli/common/command_line.h"

#include <CLI/CLI.hpp>
#include <algorithm>
#include <array>
#include <cctype>
#include <cstdlib>
#include <map>
#include <optional>
#include <sstream>
#include <string_view>
#include <type_traits>
#include <utility>

#include "base/check.h"
#include "base/duration.h"
#include "base/edit_distance.h"
#include "cli/common/error_report.h"

namespace firn::cli {

namespace {

// Commands whose arguments are arbitrary text.
constexpr std::array<std::string_view, 8> kKeyCommands = {"get",  "put",   "del",   "cas",
                                                          "scan", "count", "watch", "increment"};

// Names that other tools use for our commands.
constexpr std::pair<std::string_view, std::string_view> kSynonyms[] = {{"delete", "del"},
                                                                       {"remove", "del"},
                                                                       {"rm", "del"},
                                                                       {"unset", "del"},
                                                                       {"set", "put"},
                                                                       {"write", "put"},
                                                                       {"read", "get"},
                                                                       {"cat", "get"},
                                                                       {"list", "scan"},
                                                                       {"ls", "scan"},
                                                                       {"keys", "scan"},
                                                                       {"export", "dump"},
                                                                       {"drop", "keyspace drop"},
                                                                       {"incr", "increment"}};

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

// Suggests another command that has the option, or a similar option of this one. A user may run
// the named command with the same arguments, so it must not write more than this one would.
std::string SuggestOption(const CLI::App& app, const CLI::App& command, std::string_view name) {
  if (command.get_name() == "del" && name == "--dry-run") {
    return " (to preview a prefix, use 'firn scan' or 'firn count')";
  }
  const auto belongs_to = [&](std::string_view other) {
    const auto has_it = [&](const CLI::App* each) {
      return each->get_name() == other && each->get_option_no_throw(std::string(name)) != nullptr;
    };
    return std::ranges::count(kKeyCommands, command.get_name()) > 0 &&
           !app.get_subcommands(has_it).empty();
  };
  for (const std::string_view other : {"get", "scan", "watch", "cas"}) {
    const bool is_safe =
        other != "cas" || (command.get_name() == "put" && name.starts_with("--if-"));
    if (is_safe && belongs_to(other)) {
      return " (it belongs to 'firn " + std::string(other) + "')";
    }
  }
  const std::string_view word = WithoutDashes(name);
  std::string nearest;
  for (const CLI::Option* option : command.get_options()) {
    for (const std::string& known : option->get_lnames()) {
      const bool is_opposite = word.starts_with("no") != known.starts_with("no");
      if (!is_opposite && IsSimilar(word, known) &&
          (nearest.empty() || EditDistance(word, known) < EditDistance(word, nearest))) {
        nearest = known;
      }
    }
  }
  return nearest.empty() ? "" : " (did you mean --" + nearest + "?)";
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

// The places in `words` of the names that lead to `command`, such as "user" and "add". Empty
// unless all other words before the last name are options that only `command` takes.
std::vector<std::size_t> FindNames(const CLI::App& command, const std::vector<std::string>& words) {
  std::vector<const CLI::App*> path;
  for (const CLI::App* each = &command; each->get_parent() != nullptr; each = each->get_parent()) {
    path.insert(path.begin(), each);
  }
  std::vector<std::size_t> places;
  for (std::size_t i = 0; i < words.size() && places.size() < path.size(); ++i) {
    const CLI::App& next = *path[places.size()];
    if (words[i] == next.get_name()) {
      places.push_back(i);
      continue;
    }
    const std::string name(OptionName(words[i]));
    const CLI::Option* option = HasDash(name) ? command.get_option_no_throw(name) : nullptr;
    if (option == nullptr || next.get_parent()->get_option_no_throw(name) != nullptr) {
      return {};
    }
    i += option->get_items_expected_min() > 0 && name == words[i] ? 1 : 0;
  }
  return places.size() == path.size() ? places : std::vector<std::size_t>();
}

// Turns "--data db get k" into "get --data db k". Only the command knows which options take a
// value, so each is tried. The one whose name ends first wins.
std::vector<std::string> MoveCommandFirst(const std::vector<const CLI::App*>& commands,
                                          std::vector<std::string> words) {
  std::vector<std::size_t> best;
  for (const CLI::App* command : commands) {
    std::vector<std::size_t> places = FindNames(*command, words);
    if (!places.empty() && (best.empty() || places.back() < best.back())) {
      best = std::move(places);
    }
  }
  auto front = words.begin();
  for (const std::size_t place : best) {
    const auto name = words.begin() + static_cast<std::ptrdiff_t>(place);
    std::rotate(front++, name, name + 1);
  }
  return words;
}

const CLI::App& ParsedCommand(const CLI::App& app) {
  const CLI::App* command = &app;
  while (!command->get_subcommands().empty()) {
    command = command->get_subcommands().front();
  }
  return *command;
}

// CLI11 lists all surplus words, in reverse order. The first one is the mistake.
std::string DescribeSurplus(const CLI::App& app) {
  std::vector<std::string> words = app.remaining(true);
  std::erase(words, "--");
  if (words.empty() || !HasDash(words.front())) {
    return "unexpected argument" + (words.empty() ? "" : ": " + words.front());
  }
  const std::string name(OptionName(words.front()));
  const CLI::App& command = ParsedCommand(app);
  if (command.get_option_no_throw(name) != nullptr) {  // Another word has kept it from moving.
    return "put " + name + " after the command";
  }
  return "unknown option " + name + SuggestOption(app, command, name);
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

// Continues CLI11's "A subcommand is required" with the choices, if the line ends at a group.
std::string SuggestSubcommands(const CLI::App& app) {
  const CLI::App* command = &ParsedCommand(app);
  if (command == &app) {
    return "";
  }
  std::string text;
  for (const CLI::App* choice : command->get_subcommands({})) {
    text.append(text.empty() ? ": one of " : ", ").append(choice->get_name());
  }
  if (!text.empty() && command->get_name() == "import") {
    text += "; for a CSV, TSV or JSON file, use 'firn load'";
  }
  return text;
}

// Begins with what is particular to a command: the examples of its footer, and its own options.
class CommandFormatter final : public CLI::Formatter {
 public:
  void ListOptionsLast(const CLI::App& command) {
    const std::vector<const CLI::Option*> options = command.get_options();
    for (const CLI::Option* option : options) {
      layers_.emplace(option, options.size());
    }
  }

  void ForgetOption(const CLI::Option* option) { layers_.erase(option); }

  std::string make_description(const CLI::App* app) const override {
    const std::string examples = ExamplesOf(*app);
    return Formatter::make_description(app) + (examples.empty() ? "" : "\n" + examples + "\n\n");
  }

  std::string make_footer(const CLI::App* app) const override {
    std::string footer = Formatter::make_footer(app);
    footer.erase(0, footer.find_first_not_of('\n', ExamplesOf(*app).size()));
    return footer;
  }

  std::string make_group(std::string group, bool is_positional,
                         std::vector<const CLI::Option*> options) const override {
    if (!is_positional) {
      std::multimap<std::size_t, const CLI::Option*, std::greater<>> by_layer;
      for (const CLI::Option* option : std::exchange(options, {})) {
        by_layer.emplace(layers_.contains(option) ? layers_.at(option) : SIZE_MAX, option);
      }
      for (const auto& [layer, option] : by_layer) {
        options.push_back(option);
      }
    }
    return Formatter::make_group(std::move(group), is_positional, std::move(options));
  }

 private:
  static std::string ExamplesOf(const CLI::App& command) {
    const std::string footer = command.get_footer();
    return footer.starts_with("Examples:") ? footer.substr(0, footer.find("\n\n")) : "";
  }

  // How many options its command had when a shared option was moved to the end.
  std::map<const CLI::Option*, std::size_t> layers_;
};

class GroupingFormatter final : public CLI::Formatter {
 public:
  explicit GroupingFormatter(std::span<const CommandGroup> groups) : groups_(groups) {}

  std::string make_subcommands(const CLI::App* app, CLI::AppFormatMode /*mode*/) const override {
    std::vector<const CLI::App*> left = app->get_subcommands({});
    std::string text;
    for (const auto& [title, names] : groups_) {
      text += std::string("\n") + title + ":\n";
      std::istringstream words(names);
      for (std::string name; words >> name;) {
        const auto command = std::ranges::find(left, name, &CLI::App::get_name);
        if (command != left.end()) {
          text += make_subcommand(*command);
          left.erase(command);
        }
      }
    }
    text += left.empty() ? "" : "\nUngrouped:\n";
    for (const CLI::App* command : left) {
      text += make_subcommand(command);
    }
    return text;
  }

 private:
  std::span<const CommandGroup> groups_;
};

ValueCheck CheckOf(const CLI::Validator& validator) {
  return {.error_of = [validator](const std::string& text) { return validator(text); },
          .description = validator.get_description()};
}

}  // namespace

template <typename T>
ValueCheck InRange(T min, T max) {
  return CheckOf(CLI::Range(min, max));
}

template ValueCheck InRange(int, int);
template ValueCheck InRange(std::uint32_t, std::uint32_t);
template ValueCheck InRange(std::uint64_t, std::uint64_t);
template ValueCheck InRange(double, double);

ValueCheck NonNegative() { return CheckOf(CLI::NonNegativeNumber); }

ValueCheck OneOf(const std::vector<std::string>& words) { return CheckOf(CLI::IsMember(words)); }

ValueCheck ExistingDirectory() { return CheckOf(CLI::ExistingDirectory); }

Argument Argument::Required() const {
  option_->required();
  return *this;
}

Argument Argument::Check(const ValueCheck& check) const {
  if (check.error_of) {
    option_->check(check.error_of, check.description);
  }
  return *this;
}

Argument Argument::Excludes(std::initializer_list<const char*> names) const {
  for (const char* name : names) {
    option_->excludes(name);
  }
  return *this;
}

Argument Argument::CommaSeparated() const {
  option_->delimiter(',');
  return *this;
}

Argument Argument::Duration(std::chrono::milliseconds unit) const {
  const auto to_number = [unit](std::string& text) -> std::string {
    if (const auto duration = ParseDuration(text)) {
      text = (*duration % unit).count() == 0
                 ? std::to_string(*duration / unit)
                 : std::to_string(std::chrono::duration<double>(*duration) / unit);
    }
    const bool is_number = text.empty() || CLI::Number(text).empty();
    return is_number ? "" : "'" + text + "' is not " + kDurationAdvice;
  };
  option_->transform(CLI::Validator(to_number, ""))->type_name("TIME");
  return *this;
}

Argument Argument::ImplicitValue(const std::string& value) const {
  option_->expected(0, 1)->default_str(value);
  return *this;
}

Argument Argument::Help(const std::string& text) const {
  option_->description(text);
  return *this;
}

Argument Argument::ShowDefault() const {
  option_->capture_default_str();
  return *this;
}

Argument Argument::HideFromHelp() const {
  option_->group("");
  return *this;
}

Argument Argument::Placeholder(const std::string& text) const {
  option_->option_text(text);
  return *this;
}

std::string Argument::text() const { return option_->as<std::string>(); }

void Argument::Forget() const { option_->clear(); }

struct CommandLineState {
  CLI::App app{"Firn, an ordered key-value store", "firn"};
  std::vector<std::unique_ptr<void, void (*)(void*)>> values;
  std::shared_ptr<CommandFormatter> formatter = std::make_shared<CommandFormatter>();
  std::vector<const CLI::App*> runnable;  // The commands that have an action.
  int exit_code = kOk;
};

CommandLine::CommandLine() : state_(std::make_unique<CommandLineState>()) {
  state_->app.formatter(state_->formatter);
}

CommandLine::~CommandLine() = default;

Result<int> CommandLine::Run(std::vector<std::string> arguments) {
  CLI::App& app = state_->app;
  arguments = MoveCommandFirst(state_->runnable, std::move(arguments));
  if (!arguments.empty() && !arguments.front().empty() && !arguments.front().starts_with('-')) {
    FIRN_TRY_ASSIGN(const CLI::App* command, FindCommand(app, arguments.front()));
    if (std::ranges::count(kKeyCommands, arguments.front()) > 0) {
      FIRN_TRY_ASSIGN(arguments, MovePositionalsLast(app, *command, arguments));
    } else {
      FIRN_TRY_ASSIGN(arguments, SeparateValues(app, arguments));
    }
  }
  std::ranges::reverse(arguments);  // CLI11 consumes them from the back.
  try {
    app.parse(std::move(arguments));
  } catch (const CLI::Success& request) {  // --help or --version.
    return app.exit(request);
  } catch (const CLI::RequiredError& error) {
    return UsageError(error.what() + SuggestSubcommands(app));
  } catch (const CLI::ExtrasError&) {
    return UsageError(DescribeSurplus(app));
  } catch (const CLI::ParseError& error) {
    return UsageError(error.what());
  }
  return state_->exit_code;
}

Command::Command(CommandLineState& line) : line_(&line), app_(&line.app) {}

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

void Command::Own(void* value, void (*destroy)(void*)) const {
  line_->values.emplace_back(value, destroy);
}

template <typename T>
Argument Command::Bind(const std::string& name, T& value, const std::string& help) const {
  if constexpr (std::is_same_v<T, bool>) {
    return Argument(*app_->add_flag(name, value, help));
  } else {
    // A list takes all remaining positional arguments, but only one value for each use of an
    // option.
    const bool is_greedy = std::is_same_v<T, std::vector<std::string>> && !name.starts_with('-');
    return Argument(*app_->add_option(name, value, help)->allow_extra_args(is_greedy));
  }
}

template Argument Command::Bind(const std::string&, bool&, const std::string&) const;
template Argument Command::Bind(const std::string&, int&, const std::string&) const;
template Argument Command::Bind(const std::string&, std::uint32_t&, const std::string&) const;
template Argument Command::Bind(const std::string&, std::uint64_t&, const std::string&) const;
template Argument Command::Bind(const std::string&, double&, const std::string&) const;
template Argument Command::Bind(const std::string&, std::optional<double>&,
                                const std::string&) const;
template Argument Command::Bind(const std::string&, std::string&, const std::string&) const;
template Argument Command::Bind(const std::string&, std::optional<std::string>&,
                                const std::string&) const;
template Argument Command::Bind(const std::string&, std::vector<std::string>&,
                                const std::string&) const;

Argument Command::Unbound(const std::string& name, const std::string& help) const {
  return Argument(*app_->add_option(name, help));
}

const bool& Command::Flag(const std::string& name, const std::string& help) const {
  bool& value = New(false);
  Bind(name, value, help);
  return value;
}

Argument Command::argument(const std::string& name) const {
  return Argument(*app_->get_option(name));
}

void Command::RemoveArgument(const std::string& name) const {
  line_->formatter->ForgetOption(app_->get_option(name));
  app_->remove_option(app_->get_option(name));
}

void Command::LeaveArgumentsUnparsed() const { app_->prefix_command()->set_help_flag(); }

std::vector<std::string> Command::unparsed_arguments() const { return app_->remaining(); }

void Command::AddVersionFlag(const std::string& version) const {
  app_->set_version_flag("--version", version, "Print the version");
}

void Command::SetFooter(const std::string& footer) const { app_->footer(footer); }

void Command::ListOptionsLast() const { line_->formatter->ListOptionsLast(*app_); }

// Later subcommands would inherit the formatter.
void Command::GroupSubcommands(std::span<const CommandGroup> groups) const {
  app_->formatter(std::make_shared<GroupingFormatter>(groups));
}

// App::help would describe the subcommand that is running.
std::string Command::HelpText() const {
  return app_->get_formatter()->make_help(app_, app_->get_name(), CLI::AppFormatMode::Normal);
}

bool Command::Has(const std::string& name) const { return app_->count(name) > 0; }

void Command::Run(std::function<Result<int>()> action) const {
  line_->runnable.push_back(app_);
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

// The help lists both forms, and must not call each of them required.
std::string& DirectoryArgument(const Command& command, const char* help, bool is_required) {
  auto& directory = command.New<std::string>();
  const Argument argument =
      command.Bind("DIR,--data", directory, std::string(help) + " (DIR or --data)")
          .Placeholder("TEXT");
  if (is_required) {
    argument.Required();
  }
  return directory;
}

const std::uint64_t& UnsignedOption(const Command& command, const char* name, const char* help) {
  const auto check = [](const std::string& text) {
    return text.starts_with('-') ? "must not be negative, got " + text : "";
  };
  return command.Option<std::uint64_t>(name, help, 0, {.error_of = check});
}

}  // namespace firn::cli

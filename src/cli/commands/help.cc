// SPDX-License-Identifier: Apache-2.0
//
// `firn help` shows the help of a command, or lists the commands by task.
#include <algorithm>
#include <cstdio>
#include <string>
#include <vector>

#include "cli/commands/commands.h"

namespace firn::cli {

namespace {

// Every command of the program belongs in one row.
constexpr CommandGroup kCommandGroups[] = {
    {"Read and write keys", "get put del scan count cas increment batch watch keyspace shell open"},
    {"Move data in and out", "load dump import etcd"},
    {"Run a server", "serve config cert demo node"},
    {"Manage members", "status members transfer add-member promote remove-member"},
    {"Manage access", "user role auth"},
    {"Examine and tune", "du top snapshot stats levels inspect flush compact bench"},
    {"Back up and recover", "backup restore archive undo verify repair recover settle"},
    {"About", "help version"},
};

}  // namespace

void RewriteHelpRequest(std::vector<std::string>& arguments) {
  const auto is_option = [](const std::string& word) { return word.starts_with('-'); };
  if (arguments.size() > 1 && arguments.front() == "help" && !is_option(arguments[1])) {
    arguments.erase(std::ranges::find_if(arguments, is_option), arguments.end());
    arguments.erase(arguments.begin());
    arguments.emplace_back("--help");
  }
}

void AddHelpCommand(const Command& firn) {
  const Command help = firn.Add("help", "List the commands, or explain one",
                                "Examples:\n  firn help scan\n  firn help user add");
  help.Option("COMMAND", "Command to explain");
  firn.GroupSubcommands(kCommandGroups);
  help.Run([firn] {
    std::fputs(firn.HelpText().c_str(), stdout);
    return kOk;
  });
}

}  // namespace firn::cli

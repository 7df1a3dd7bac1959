// SPDX-License-Identifier: Apache-2.0
//
// Turns a server's settings into its archive.
#pragma once

#include <functional>

#include "archive/encryption/key.h"
#include "firn/result.h"
#include "replica/archive/member_archive.h"
#include "replica/node/node_directory.h"
#include "server/config/config.h"

namespace firn::server {

struct CheckedArchive {
  const Config& config;
  encryption::OptionalKey key{};  // Read only once, because its file may be a pipe.
};

// Reads the key and rejects a bad URL, without a request. Missing credentials and an unreadable key
// are errors only if the URL is new to the node; otherwise its archive reports them, and retries.
Result<void> CheckArchiveSettings(CheckedArchive& checked, const NodeSetup& setup);

// Adds the archive, if there is one, to the setup of an existing node, and has its events logged.
// Fails only if the URL is new to the node, and the store refuses what archiving needs.
Result<void> AddArchive(const CheckedArchive& checked, const Identity& identity,
                        const std::function<bool()>& is_stopping,
                        const MemberArchive::BlankStartRule& may_start_blank, NodeSetup& setup);

// For a node that has just founded a cluster. Its operator may have expected a restore.
void WarnOfFormerCluster(const Config& config, const Identity& identity);

}  // namespace firn::server

// SPDX-License-Identifier: Apache-2.0
//
// Converts between spans and their messages. It takes any request, because authorization precedes
// validation. Pure functions.
#pragma once

#include <cstdint>
#include <forward_list>
#include <string>
#include <string_view>

#include "firn/v1/database.pb.h"
#include "replica/types/span.h"

namespace firn::server {

// Owns the upper bounds of prefixes. All other keys of a span point into its message.
using PrefixEnds = std::forward_list<std::string>;

Span SpanOf(const v1::Span& message, PrefixEnds& ends);
Span SpanOf(const v1::Mutation& message);

void SetRange(const Span& span, v1::KeyRange& message);
void SetKeyspaceId(std::string_view name, std::uint32_t number, v1::KeyspaceId& message);

}  // namespace firn::server

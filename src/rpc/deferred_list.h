// SPDX-License-Identifier: Apache-2.0
//
// Lets a request have a list of millions of small messages. As objects they would take twenty times
// their bytes, and parsing them would stall the event loop. The transport therefore parses only the
// rest of such a request, and attaches the list as it came. A worker then parses one element at a
// time. The list is stored as an unknown field with the list's own number. No client can send that,
// because the parser knows the number. Takes untrusted input.
#pragma once

#include <google/protobuf/message.h>
#include <google/protobuf/repeated_field.h>

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>

#include "rpc/field_count.h"

namespace firn::rpc {

// A list of up to this many elements is parsed with its request.
inline constexpr std::size_t kParsedElementsMax = 4'096;

struct SplitRequest {
  bool is_too_long = false;  // The list exceeds its limit, and nothing was copied.
  std::string rest{};
  std::string elements{};  // With their tags and lengths.
};
// Returns nullopt if the request must be counted and parsed as a whole.
std::optional<SplitRequest> SplitOffList(std::string_view request, const DeferredList& list);
void AttachList(std::string elements, const DeferredList& list, google::protobuf::Message& request);

// Reads the list that is attached to a request, if there is one.
class DeferredElements {
 public:
  explicit DeferredElements(const google::protobuf::Message& request);

  // These three describe the elements that are left.
  bool empty() const { return rest_.empty(); }
  std::size_t bytes() const { return rest_.size(); }
  std::size_t Count() const;

  // Replaces `element` with the next one. Returns false at the end, or if that one is malformed.
  bool Next(google::protobuf::Message& element);
  bool is_malformed() const { return is_malformed_; }
  // See FieldCount::are_all_known. Refers to the last element.
  bool are_fields_known() const { return are_fields_known_; }

 private:
  std::string_view rest_;
  bool is_malformed_ = false;
  bool are_fields_known_ = false;
};

// Visits the elements of a list, parsed or deferred, until `visit` returns false. An element is
// valid only during its visit. Returns false if it has stopped at a malformed one.
template <typename Element, typename Visit>
bool VisitElements(const google::protobuf::Message& request,
                   const google::protobuf::RepeatedPtrField<Element>& parsed, const Visit& visit) {
  for (const Element& element : parsed) {
    if (!visit(element)) {
      break;
    }
  }
  if (!parsed.empty()) {
    return true;
  }
  DeferredElements deferred(request);
  for (Element element; deferred.Next(element) && visit(element);) {
  }
  return !deferred.is_malformed();
}

}  // namespace firn::rpc

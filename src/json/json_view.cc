// SPDX-License-Identifier: Apache-2.0
#include "json/json_view.h"

#include <nlohmann/json.hpp>

namespace firn {

JsonView JsonView::Parse(std::string_view text) {
  JsonView view;
  if (auto document = nlohmann::json::parse(text, nullptr, false); !document.is_discarded()) {
    view.value_ = std::make_shared<nlohmann::json>(std::move(document));
  }
  return view;
}

JsonView JsonView::ViewOf(const nlohmann::json& part) const {
  JsonView view;
  view.value_ = {value_, &part};
  return view;
}

JsonView JsonView::operator[](const char* field) const {
  if (!exists()) {
    return {};
  }
  const auto found = value_->find(field);
  return found == value_->end() ? JsonView() : ViewOf(*found);
}

std::vector<std::pair<std::string, JsonView>> JsonView::Items() const {
  std::vector<std::pair<std::string, JsonView>> items;
  if (exists() && value_->is_structured()) {
    for (const auto& item : value_->items()) {
      items.emplace_back(item.key(), ViewOf(item.value()));
    }
  }
  return items;
}

bool JsonView::IsString() const { return exists() && value_->is_string(); }
bool JsonView::IsTrue() const { return exists() && value_->is_boolean() && value_->get<bool>(); }

std::optional<double> JsonView::Number() const {
  return exists() && value_->is_number() ? std::optional(value_->get<double>()) : std::nullopt;
}

std::string JsonView::String() const {
  return IsString() ? value_->get<std::string>() : std::string();
}

}  // namespace firn

// The files of the web console.
#include "CResources.h"

#pragma clang diagnostic ignored "-Wc23-extensions"

// One entry for each file of the folder that a browser loads.
static const apus_text_file console_files[] = {
    {"access.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/access.js" suffix(, 0)
    }},
    {"api.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/api.js" suffix(, 0)
    }},
    {"backup.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/backup.js" suffix(, 0)
    }},
    {"columns.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/columns.js" suffix(, 0)
    }},
    {"connector-editor.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/connector-editor.js" suffix(, 0)
    }},
    {"connector-fields.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/connector-fields.js" suffix(, 0)
    }},
    {"dialog.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/dialog.js" suffix(, 0)
    }},
    {"diff.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/diff.js" suffix(, 0)
    }},
    {"dom.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/dom.js" suffix(, 0)
    }},
    {"format.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/format.js" suffix(, 0)
    }},
    {"forms.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/forms.js" suffix(, 0)
    }},
    {"history-charts.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/history-charts.js" suffix(, 0)
    }},
    {"icon.svg", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/icon.svg" suffix(, 0)
    }},
    {"icons.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/icons.js" suffix(, 0)
    }},
    {"index.html", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/index.html" suffix(, 0)
    }},
    {"key-store.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/key-store.js" suffix(, 0)
    }},
    {"layout.css", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/layout.css" suffix(, 0)
    }},
    {"live.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/live.js" suffix(, 0)
    }},
    {"location.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/location.js" suffix(, 0)
    }},
    {"login.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/login.js" suffix(, 0)
    }},
    {"main.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/main.js" suffix(, 0)
    }},
    {"message.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/message.js" suffix(, 0)
    }},
    {"narrow.css", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/narrow.css" suffix(, 0)
    }},
    {"nodes.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/nodes.js" suffix(, 0)
    }},
    {"page-alerts.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-alerts.js" suffix(, 0)
    }},
    {"page-backup.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-backup.js" suffix(, 0)
    }},
    {"page-bans.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-bans.js" suffix(, 0)
    }},
    {"page-client.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-client.js" suffix(, 0)
    }},
    {"page-clients.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-clients.js" suffix(, 0)
    }},
    {"page-cluster.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-cluster.js" suffix(, 0)
    }},
    {"page-configuration.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-configuration.js" suffix(, 0)
    }},
    {"page-incidents.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-incidents.js" suffix(, 0)
    }},
    {"page-keys.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-keys.js" suffix(, 0)
    }},
    {"page-log.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-log.js" suffix(, 0)
    }},
    {"page-messages.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-messages.js" suffix(, 0)
    }},
    {"page-overview.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-overview.js" suffix(, 0)
    }},
    {"page-queues.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-queues.js" suffix(, 0)
    }},
    {"page-ranges.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-ranges.js" suffix(, 0)
    }},
    {"page-retained.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-retained.js" suffix(, 0)
    }},
    {"page-rules.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-rules.js" suffix(, 0)
    }},
    {"page-settings.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-settings.js" suffix(, 0)
    }},
    {"page-sinks.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-sinks.js" suffix(, 0)
    }},
    {"page-delayed.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-delayed.js" suffix(, 0)
    }},
    {"group-form.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/group-form.js" suffix(, 0)
    }},
    {"page-streams.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-streams.js" suffix(, 0)
    }},
    {"stream-history.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/stream-history.js" suffix(, 0)
    }},
    {"page-subscriptions.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-subscriptions.js" suffix(, 0)
    }},
    {"page-tenants.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-tenants.js" suffix(, 0)
    }},
    {"page-topics.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-topics.js" suffix(, 0)
    }},
    {"page-trace.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-trace.js" suffix(, 0)
    }},
    {"page-traffic.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-traffic.js" suffix(, 0)
    }},
    {"page-usage.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-usage.js" suffix(, 0)
    }},
    {"page-users.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-users.js" suffix(, 0)
    }},
    {"page-why.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/page-why.js" suffix(, 0)
    }},
    {"pages.css", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/pages.css" suffix(, 0)
    }},
    {"pages.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/pages.js" suffix(, 0)
    }},
    {"payload.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/payload.js" suffix(, 0)
    }},
    {"publish.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/publish.js" suffix(, 0)
    }},
    {"rebalance.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/rebalance.js" suffix(, 0)
    }},
    {"rule-builder.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/rule-builder.js" suffix(, 0)
    }},
    {"rule-draft.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/rule-draft.js" suffix(, 0)
    }},
    {"rule-editor.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/rule-editor.js" suffix(, 0)
    }},
    {"shell.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/shell.js" suffix(, 0)
    }},
    {"table.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/table.js" suffix(, 0)
    }},
    {"theme.css", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/theme.css" suffix(, 0)
    }},
    {"theme.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/theme.js" suffix(, 0)
    }},
    {"time-chart.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/time-chart.js" suffix(, 0)
    }},
    {"toast.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/toast.js" suffix(, 0)
    }},
    {"topic-details.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/topic-details.js" suffix(, 0)
    }},
    {"topic-index.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/topic-index.js" suffix(, 0)
    }},
    {"topic-tree.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/topic-tree.js" suffix(, 0)
    }},
    {"trace-reader.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/trace-reader.js" suffix(, 0)
    }},
    {"trace-view.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/trace-view.js" suffix(, 0)
    }},
    {"transfer.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/transfer.js" suffix(, 0)
    }},
    {"widgets.css", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/widgets.css" suffix(, 0)
    }},
    {"widgets.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/widgets.js" suffix(, 0)
    }},
    {"chart.min.js", (const unsigned char[]){
#embed "../../Sources/Admin/Resources/Console/vendor/chart.min.js" suffix(, 0)
    }},
};

const apus_text_file *apus_console_file(size_t index) {
    return index < sizeof console_files / sizeof *console_files ? &console_files[index] : NULL;
}

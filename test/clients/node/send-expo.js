// Sends notifications with Expo's SDK. It takes the same task as the program in ../phones, and
// prints the result for each token.

const task = JSON.parse(process.argv[2]);
process.env.EXPO_BASE_URL = new URL(task.URL).origin; // The SDK reads this when it is imported.
const { Expo } = await import("expo-server-sdk");
const expo = new Expo({ accessToken: task.AccessToken });

for (const to of task.Tokens) {
  const [ticket] = await expo.sendPushNotificationsAsync([{
    to, title: task.Title, body: task.Body, data: { key: task.Key, id: task.ID },
    ttl: 60, priority: "high", collapseId: task.CollapseID, tag: task.CollapseID, sound: "default", channelId: "orders",
  }]);
  const result = ticket.id ? (await expo.getPushNotificationReceiptsAsync([ticket.id]))[ticket.id] : ticket;
  console.log({ ok: "accepted", DeviceNotRegistered: "gone" }[result.details?.error ?? result.status]);
}

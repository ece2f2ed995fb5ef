package contract

// NotificationCount returns how many requests the push services have received for the client's
// phone or browser, including refused requests. The client's path must be of the kind Notification.
func (c *Client) NotificationCount() int {
	if c.Phone != nil {
		return len(c.Phone.services.For(c.Phone.token))
	}
	return len(c.Browser.Requests())
}

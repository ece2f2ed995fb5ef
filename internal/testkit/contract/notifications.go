package contract

// NotificationCount returns how many requests the push services have got for a client of a path of
// the kind Notification, whatever they have answered.
func (c *Client) NotificationCount() int {
	if c.Phone != nil {
		return len(c.Phone.services.For(c.Phone.token))
	}
	return len(c.Browser.Requests())
}

package doctor

import "fmt"

// failingWebhooks names a webhook by its number, because its address is a secret.
func failingWebhooks(f *Facts) (found []complaint) {
	for i, why := range f.Webhooks {
		if why != "" {
			found = append(found, one(fmt.Sprintf(`webhook %d of "notify" takes no notices: %s`, i+1, why), "",
				`compare its address in "ddocker config show" with the chat's; a proxy goes into HTTPS_PROXY in /etc/default/ddocker; this ends with the next message that arrives`)...)
		}
	}
	return found
}

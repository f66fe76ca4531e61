package doctor

import "fmt"

// failingWebhooks names a webhook by its number, because its address is a secret.
func failingWebhooks(f *Facts) (found []complaint) {
	for i, why := range f.Webhooks {
		if why != "" {
			found = append(found, one(fmt.Sprintf(`webhook %d of "notify" does not accept notices: %s`, i+1, why), "",
				`compare its address in "ddocker config show" with the one that your chat service gave you; `+
					"if you need a proxy, set HTTPS_PROXY in /etc/default/ddocker; this is shown until a notice is delivered")...)
		}
	}
	return found
}

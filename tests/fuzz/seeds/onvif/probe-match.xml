<d:ProbeMatch><d:Scopes>onvif://www.onvif.org/name/Till%201</d:Scopes><d:XAddrs>http://10.0.0.5/onvif http://[fe80::1]/onvif</d:XAddrs></d:ProbeMatch>
